// Collects the lines of a streamed response of POST /v1/verify/pages/1.

/**
 * A PageStream belongs to one upload. The first line has the verdict and the receipt, and each
 * additional line has one page.
 */
export class PageStream {
  /** What has arrived so far, in the form of the route's JSON response. It is null before the first line. */
  response = null;
  #state = "open"; // open, complete or failed
  #waiters = [];

  /** Adds a parsed line. */
  add(line) {
    if (this.response) {
      this.response.pages.push(line);
    } else {
      this.response = { ...line, pages: [] };
    }

    this.#wakeWaiters();
  }

  /** Records the end of the transfer. */
  close({ failed }) {
    this.#state = failed ? "failed" : "complete";
    this.#wakeWaiters();
  }

  /** Whether the transfer ended before the whole response had arrived. */
  get hasFailed() {
    return this.#state === "failed";
  }

  /** Reports whether the page with this number has arrived. */
  hasPage(number) {
    return this.response.pages.some((page) => page.number === number);
  }

  /** Resolves when the transfer has ended, or earlier if the optional condition becomes true. */
  async wait(condition) {
    while (this.#state === "open" && !condition?.()) {
      await new Promise((resolve) => this.#waiters.push(resolve));
    }
  }

  #wakeWaiters() {
    this.#waiters.splice(0).forEach((resolve) => resolve());
  }
}

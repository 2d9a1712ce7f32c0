// Runs in every document of a test, before the page's own scripts. audit.go and page.go call it.
window.audit = (() => {
  const controls = "a[href], button, input, select, textarea, summary, [tabindex='0']";
  const visible = (e) =>
    e.checkVisibility?.({ visibilityProperty: true }) ??
    (e.getClientRects().length > 0 && getComputedStyle(e).visibility === "visible");
  const all = (selector, root = document) => [...root.querySelectorAll(selector)].filter(visible);
  const usable = (selector) =>
    all(selector, document.querySelector("dialog[open]") ?? document).filter((e) =>
      !e.matches(":disabled, [inert], [inert] *")
    );
  const describe = (e) => `<${[e.localName, ...e.classList].join(".")}> ${e.id || e.textContent.trim().slice(0, 30)}`;
  const ownText = (e) => [...e.childNodes].filter((n) => n.nodeType === Node.TEXT_NODE && n.data.trim());
  const containing = (text) => (e) => (e.innerText ?? e.textContent).includes(text);
  const reached = new Set();
  const clickable = new WeakSet();
  let focused;

  addEventListener("securitypolicyviolation", (e) => reportViolation(`${e.violatedDirective} blocks ${e.blockedURI}`));
  addEventListener("focusin", (e) => reached.add(e.target), true);
  Element.prototype.addEventListener = function (type, listener, options) {
    if (type === "click" && listener) {
      clickable.add(this);
    }

    EventTarget.prototype.addEventListener.call(this, type, listener, options);
  };

  function blend(color, below, opacity = 1) {
    const [r, g, b, alpha = 1] = color.match(/[\d.]+/g).map(Number);
    return [r, g, b].map((c, i) => c * alpha * opacity + below[i] * (1 - alpha * opacity));
  }

  const background = (e) =>
    e ? blend(getComputedStyle(e).backgroundColor, background(e.parentElement)) : [255, 255, 255];
  const opacity = (e) => (e ? getComputedStyle(e).opacity * opacity(e.parentElement) : 1);

  function luminance(color) {
    const [r, g, b] = color.map((c) => c / 255).map((c) => (c <= 0.04045 ? c / 12.92 : ((c + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  }

  function contrast(e) {
    const style = getComputedStyle(e, e.matches(":placeholder-shown") ? "::placeholder" : null);
    const ground = background(e);
    const ink = blend(e instanceof SVGElement ? style.fill : style.color, ground, opacity(e));
    const ratio = (luminance(ink) + 0.05) / (luminance(ground) + 0.05);
    return Math.max(ratio, 1 / ratio);
  }

  // Finds text beyond the edge even if an ancestor clips it. Text that scrolls or is only for
  // screen readers may be there.
  function cutOff(e) {
    for (let a = e; a; a = a.parentElement) {
      const style = getComputedStyle(a);
      if (style.overflowX === "auto" || style.clipPath !== "none") {
        return false;
      }
    }

    return ownText(e).some((text) => {
      const range = new Range();
      range.selectNode(text);
      return range.getBoundingClientRect().right > innerWidth + 1;
    });
  }

  function labelled(e) {
    const named = e.getAttribute("aria-labelledby")
      ?.split(" ")
      .map((id) => document.getElementById(id))
      .filter(Boolean);
    const sources = [...(e.labels ?? []), ...(named ?? []), ...(e.matches("select, textarea") ? [] : [e])];
    return e.ariaLabel || e.alt || sources.some((s) => s.textContent.trim() || s.querySelector("[aria-label]"));
  }

  function finishAnimations() {
    for (const a of document.getAnimations()) {
      if (a.effect.getComputedTiming().endTime !== Infinity) {
        a.finish();
      }
    }
  }

  function inspect() {
    finishAnimations();
    const problems = [];
    const width = document.documentElement.scrollWidth;
    if (width > innerWidth) {
      problems.push(`overflow: the page is ${width} px wide`);
    }

    for (const e of all("body *")) {
      const report = (what) => problems.push(`${what}: ${describe(e)}`);
      if (ownText(e).length > 0 || e.matches("input:read-write, textarea, select")) {
        if (contrast(e) < 4.5) {
          report(`contrast ${contrast(e).toFixed(2)}`);
        }

        if (cutOff(e)) {
          report("overflow");
        }
      }

      if (ownText(e).some((n) => /\bundefined\b|\bNaN\b|\[object /.test(n.data))) {
        report("missing value");
      }

      if (e.matches(`${controls}, progress, img, [role=img]`) && !labelled(e)) {
        report("no label");
      }

      if ((clickable.has(e) || e.onclick) && !e.closest(controls) && !e.querySelector(controls)) {
        report("mouse only");
      }
    }

    return problems;
  }

  // Radio buttons, and controls that share one tab stop, are reached with the arrow keys from
  // another member of their group.
  function byArrows(e) {
    if (e.type === "radio") {
      return [...reached].some((r) => r.name === e.name);
    }

    return e.tabIndex < 0 && [...reached].some((r) => r.matches("[tabindex='0']") && r.classList[0] === e.classList[0]);
  }

  const unreached = () =>
    usable(controls).filter((e) => !reached.has(e) && !byArrows(e)).map((e) => `no keyboard: ${describe(e)}`);

  return {
    inspect,
    unreached,
    startTabbing() {
      usable(controls).find((e) => e.tabIndex >= 0)?.focus();
      reached.clear();
      reached.add(document.activeElement);
      return unreached();
    },
    saveFocus() {
      focused = document.activeElement;
    },
    restoreFocus() {
      document.activeElement.blur();
      focused.focus();
      scrollTo(0, 0);
      finishAnimations();
    },
    find: (selector, text) => all(selector).find(containing(text)),
    focus(selector, text) {
      const matches = usable(selector).filter(containing(text));
      const e = matches.find((m) => m.innerText.trim() === text) ?? matches[0];
      e?.focus();
      return document.activeElement === e;
    },
  };
})();

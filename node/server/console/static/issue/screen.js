// Shows one screen at a time, follows the browser's Back and Forward buttons, and provides the
// components that the screens share.

import { $, button, fill, h, statusIcon } from "../lib/dom.js";
import { t } from "../lib/text.js";
import { explainError } from "./labels.js";

/** The screens by name. Each is a function of a view and its own arguments. main.js fills the table. */
export const screens = {};

/**
 * The state of the open screen: onQueries receives dropped files, viewer receives the paging keys,
 * and isBusy is true while a change is being sent.
 */
export let currentScreen = {};

/** State that is kept across screens. list is the Worklist of the last folder, if there is one. */
export const workspace = { list: null };

// Browsers save their history to disk, so an entry has only the ID of a visit. The arguments, which
// may include a file and a holder's name, stay in memory.
const visits = new Map();
const maxVisits = 10;

let visitID;
let screenAbortController = new AbortController();

function addVisit(name, args) {
  visitID = Math.random();
  visits.set(visitID, { name, args });
  if (visits.size > maxVisits) {
    visits.delete(visits.keys().next().value);
  }

  return visitID;
}

/**
 * Opens a screen. Its view has page, the element; show(...children), which fills it; and signal,
 * which aborts when the user leaves. A screen that was left has a detached element, so a late
 * response never appears under another credential.
 */
export function navigate(name, ...args) {
  history.pushState(addVisit(name, args), "", location.pathname);
  return render(name, args);
}

/** Like navigate, but the Back button skips the screen that is open now. */
export function replaceScreen(name, ...args) {
  visits.delete(history.state);
  history.replaceState(addVisit(name, args), "", location.pathname);
  return render(name, args);
}

/** Opens the screen that belongs to the browser's current history entry or address. */
export function followHistory() {
  // The officer must see the result of a change that is being sent.
  if (currentScreen.isBusy) {
    history.pushState(visitID, "", location.pathname);
    return;
  }

  const { name, args } = visits.get(history.state) ?? { name: "start", args: [location.hash] };
  replaceScreen(name, ...args);
}

async function render(name, args) {
  screenAbortController.abort();
  screenAbortController = new AbortController();
  currentScreen = { name };
  const page = h("div.page", h("p.muted", { role: "status" }, t("正在读取…", "Loading…")));
  fill($("#main"), page);
  const show = (...children) => $("h1", fill(page, children))?.focus();
  try {
    await screens[name]({ page, show, signal: screenAbortController.signal }, ...args);
  } catch (error) {
    show(
      breadcrumb(),
      screenHeader(
        "open",
        t("操作未完成", "The request could not be completed"),
        explainError(error),
        button(t("再试一次", "Try again"), () => replaceScreen(name, ...args))
      )
    );
  }
}

/** Creates a button that looks like a link. */
export const linkButton = (text, onclick) => h("button.link", { type: "button", onclick }, text);

/** Creates the link to the last folder's list, unless there is no list or it is on the screen. */
export const linkToList = () =>
  workspace.list &&
  currentScreen.name !== "folder" &&
  linkButton(t("返回文件清单", "Back to the list"), () => navigate("folder"));

/** Creates the links back to a credential or the Home screen, and to the list of files. */
export function breadcrumb(credential) {
  const text = credential ? t("返回证照", "Back to the credential") : t("返回首页", "Back to the home page");
  const onclick = () => (credential ? navigate("credential", credential.query) : navigate("home"));
  return h("p.crumb.noprint", linkToList(), linkButton(text, onclick));
}

/** Creates the icon, title and buttons at the top of a screen. */
export const screenHeader = (kind, title, detail, ...buttons) =>
  h(
    "div.state",
    statusIcon(kind),
    h("div", h("h1", { tabindex: -1 }, title), h("p", detail)),
    h("div.buttons", buttons)
  );

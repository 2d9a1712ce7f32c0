// The user's settings and language, and times in that language.

/** Returns a setting (language, large, workstation or tones), or "" if it is not set. */
export function loadSetting(name) {
  try {
    return localStorage.getItem(name) ?? "";
  } catch {
    return ""; // The browser blocks storage.
  }
}

/** Stores a setting. It does nothing if the browser blocks storage. */
export function saveSetting(name, value) {
  try {
    localStorage.setItem(name, value);
  } catch {}
}

/** Returns the purpose that the workstation sends to other provinces. */
export const workstationPurpose = () => loadSetting("purpose").trim() || "政务服务事项办理";

// A link chooses the language with ?lang=zh or ?lang=en. The parameter is removed from the URL,
// because it would otherwise undo the user's next switch.
function takeLanguageFromURL() {
  const url = new URL(location.href);
  const requestedLanguage = url.searchParams.get("lang");
  if (requestedLanguage !== "zh" && requestedLanguage !== "en") {
    return "";
  }

  saveSetting("language", requestedLanguage);
  url.searchParams.delete("lang");
  history.replaceState(history.state, "", url);
  return requestedLanguage;
}

/** "zh" or "en". A change of language reloads the page. */
export const language = (takeLanguageFromURL() || loadSetting("language")) === "en" ? "en" : "zh";

/** Returns the text in the user's language. */
export const t = (zh, en) => (language === "en" ? en : zh);

/**
 * Translates static HTML. An element has its Chinese text as content and its English text in data-en.
 */
export function translatePage() {
  document.documentElement.lang = t("zh-CN", "en");
  if (language !== "en") {
    return;
  }

  for (const element of document.querySelectorAll("[data-en]")) {
    element.textContent = element.dataset.en;
  }
}

/** Formats seconds in the largest unit that fits: "8 秒", "3 天". */
export function formatDuration(seconds) {
  const wholeUnits = (unit) => Math.max(0, Math.floor(seconds / unit));
  if (seconds < 60) {
    return wholeUnits(1) + t(" 秒", " s");
  }

  if (seconds < 3600) {
    return wholeUnits(60) + t(" 分钟", " min");
  }

  if (seconds < 2 * 86400) {
    return wholeUnits(3600) + t(" 小时", " h");
  }

  return wholeUnits(86400) + t(" 天", " days");
}

/** Formats an age in seconds: "8 秒前". */
export const formatAge = (seconds) => formatDuration(seconds) + t("前", " ago");

// The functions below take whatever the Date constructor takes, and use Beijing time, in which
// the days of a licence begin and end.
// They avoid Intl, whose first use would delay the first result.

const beijingOffsetMinutes = 8 * 60;

/** Returns a Date whose UTC fields are those of the time in Beijing. */
export const toBeijingTime = (time) => new Date(new Date(time).getTime() + beijingOffsetMinutes * 60_000);

/**
 * Formats a time as "09:12", or as "09:12:07" with seconds. If the computer is in a different time
 * zone, the zone is appended: "09:12（北京时间）".
 */
export function formatTime(time, withSeconds = false) {
  const d = toBeijingTime(time);
  const digits = [d.getUTCHours(), d.getUTCMinutes(), d.getUTCSeconds()]
    .slice(0, withSeconds ? 3 : 2)
    .map((n) => String(n).padStart(2, "0"))
    .join(":");

  const isBeijingZone = -new Date().getTimezoneOffset() === beijingOffsetMinutes;
  return isBeijingZone ? digits : digits + t("（北京时间）", " (Beijing)");
}

/** Formats a date: "2026年12月18日". */
export function formatDate(time) {
  const d = toBeijingTime(time);
  return t(
    `${d.getUTCFullYear()}年${d.getUTCMonth() + 1}月${d.getUTCDate()}日`,
    `${d.getUTCDate()} ${d.toUTCString().slice(8, 11)} ${d.getUTCFullYear()}`
  );
}

/** Formats a time today as "今天 09:12", and any other time with its full date. */
export const formatDayAndTime = (time) =>
  `${formatDate(time) === formatDate(Date.now()) ? t("今天", "today") : formatDate(time)} ${formatTime(time)}`;

/** Converts a form's time, such as 2026-01-31 08:00, to RFC 3339 in UTC, or returns undefined. */
export function parseBeijingTime(text) {
  const [, day, clock] = /^(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d)$/.exec(text) ?? [];
  if (!day || !new Date(day).toJSON()?.startsWith(day)) {
    return undefined; // Date turns 30 February into March.
  }

  return new Date(`${day}T${clock}:00+08:00`).toJSON()?.replace(/\.\d+/, "");
}

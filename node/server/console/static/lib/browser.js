// Replaces the page with a short message if the browser is too old. Every page loads this script
// first. It is not a module and uses only ES3, so that it also runs in Internet Explorer modes.

(function () {
  // Both features were added in Chromium 86. The user agent string is unreliable because vendors
  // change it.
  if (document.documentElement.replaceChildren && window.CSS && CSS.supports("selector(:focus-visible)")) {
    return;
  }

  function appendElement(parent, tag, text) {
    var element = parent.appendChild(document.createElement(tag));
    element.appendChild(document.createTextNode(text));
    return element;
  }

  window.onload = function () {
    while (document.body.firstChild) {
      document.body.removeChild(document.body.firstChild);
    }

    var page = appendElement(document.body, "div", "");
    page.className = "page narrow pad";
    appendElement(page, "h1", "浏览器版本过低，无法打开本页");
    appendElement(
      page,
      "p",
      "请改用内核为 Chromium 86 或更新的浏览器，或 Firefox 91、Safari 15.4 及以上版本。双核浏览器请从“兼容模式”（IE 模式）切换到“极速模式”。"
    );
    appendElement(page, "h2", "This browser is too old for this page").lang = "en";
    appendElement(
      page,
      "p",
      "Use Firefox 91, Safari 15.4, a browser based on Chromium 86, or a later version. If your browser is in Internet Explorer mode, turn that mode off."
    ).lang = "en";
  };
})();

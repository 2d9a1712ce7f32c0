// Finds the sections that contain every word of the query. It compares substrings, so Chinese needs
// no dictionary. The theme's own search splits text at spaces, and needs a server.
(() => {
  const site = new URL(".", document.currentScript.src);
  const query = document.getElementById("query");
  const found = document.getElementById("found");
  const opened = document.getElementById("__search");
  const chinese = document.documentElement.lang === "zh";
  const shown = 30;
  let index;

  function load() {
    const script = document.createElement("script");
    script.src = new URL("search/sections.js", site);
    script.onload = () => {
      index = prepare(sections);
      search();
    };

    document.head.append(script);
  }

  // prepare keeps the pages in the reader's language, and those that have no translation.
  function prepare(all) {
    const plain = (html) => new DOMParser().parseFromString(html, "text/html").body.textContent;
    const pageOf = (address) => address.split("#")[0];
    const titles = new Map(all.filter(([address]) => !address.includes("#")));
    const split = new Set(all.filter(([address]) => address.includes("#")).map(([address]) => pageOf(address)));
    return all
      .filter(([address]) => (chinese ? !titles.has("zh-CN/" + pageOf(address)) : !address.startsWith("zh-CN/")))
      .filter(([address]) => !split.has(address)) // this entry repeats the sections of its page
      .map(([address, title, text]) => ({
        address,
        title: plain(title),
        page: plain(titles.get(pageOf(address))),
        text: plain(text),
      }));
  }

  function score(section, words) {
    const title = section.title.toLowerCase();
    const page = section.page.toLowerCase();
    const text = section.text.toLowerCase();
    let sum = 0;
    for (const word of words) {
      const points = 10 * title.includes(word) + 3 * page.includes(word) + Math.min(text.split(word).length - 1, 5);
      if (points === 0) {
        return 0;
      }

      sum += points;
    }

    return section.address.startsWith("decisions/") ? sum / 4 : sum; // the manual before its history
  }

  function element(name, ...children) {
    const e = document.createElement(name);
    e.append(...children);
    return e;
  }

  function result({ address, title, page, text }, word) {
    const at = text.toLowerCase().indexOf(word);
    const end = at + word.length;
    const excerpt =
      at < 0
        ? [text.slice(0, 140)]
        : [text.slice(Math.max(0, at - 40), at), element("mark", text.slice(at, end)), text.slice(end, end + 100)];
    const link = element("a", element("b", title === page ? title : `${page} › ${title}`), element("p", ...excerpt));
    link.href = new URL(address, site);
    return link;
  }

  // known divides a Chinese phrase that no section has, such as 如何恢复备份, into the words that some
  // heading has.
  function known(phrase) {
    if (!/^\p{Script=Han}+$/u.test(phrase) || !Intl.Segmenter || index.some((section) => score(section, [phrase]))) {
      return [phrase];
    }

    const parts = [...new Intl.Segmenter("zh", { granularity: "word" }).segment(phrase)].map((part) => part.segment);
    const words = parts.filter((word) =>
      !/^(如何|怎么|怎样|什么|的)$/.test(word) && index.some((section) => section.title.includes(word))
    );
    return words.length ? words : [phrase];
  }

  function search() {
    if (!index) {
      return;
    }

    const words = query.value.toLowerCase().split(/\s+/).filter(Boolean).flatMap(known);
    const hits = index.map((section) => [score(section, words), section]).filter(([points]) => points > 0);
    hits.sort((a, b) => b[0] - a[0]);
    found.replaceChildren(...hits.slice(0, shown).map(([, section]) => result(section, words[0])));
    if (words.length && !hits.length) {
      found.append(element("p", found.dataset.none));
    }
  }

  query.addEventListener("focus", load, { once: true });
  query.addEventListener("focus", () => opened.checked || opened.click());
  query.addEventListener("input", search);
  query.addEventListener("keydown", (event) => {
    if (event.key === "Escape") {
      opened.click(),
      query.blur();
    }
  });

  opened.addEventListener("change", () => opened.checked && query.focus());
  query.form.addEventListener("submit", (event) => {
    event.preventDefault();
    found.querySelector("a")?.click();
  });
})();

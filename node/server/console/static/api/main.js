// Renders /v1/openapi.json. The fragment names the operation or type that is unfolded.

import { api } from "../lib/api.js";
import { $, fill, h, notice } from "../lib/dom.js";
import { startShell } from "../lib/shell.js";
import { t } from "../lib/text.js";

const source = "../v1/openapi.json";
const title = t("接口文档", "API reference");

function typeOf(schema) {
  const name = schema.$ref?.split("/").pop();
  if (name) {
    return h("a", { href: `#${name}`, onclick: () => reveal(name) }, name);
  }

  if (schema.oneOf) {
    return schema.oneOf.map(typeOf).join(" | ");
  }

  if (schema["x-extensible-enum"]) {
    return [...schema["x-extensible-enum"], "…"].join(" | ");
  }

  if (schema.items) {
    return [typeOf(schema.items), "[]"];
  }

  if (schema.additionalProperties) {
    return ["{string: ", typeOf(schema.additionalProperties), "}"];
  }

  return schema.format ?? [schema.type ?? "JSON"].flat().join(" | ");
}

// Descriptions are CommonMark, of which they use only code spans.
const withCode = (text) => text.split("`").map((piece, i) => (i % 2 ? h("code", piece) : piece));
const comment = (text) => text && h("p.muted", { lang: "en" }, withCode(text));
const stable = (item) => item["x-stability"] === "stable" && h("strong", t("（稳定）", " (stable)"));
const provisional = (item) => item["x-stability"] === "provisional" && h("small.muted", t("（暂定）", " (provisional)"));
const row = (name, ...value) => [h("dt", h("code", name)), h("dd", value)];
const optional = (required) => !required && h("small.muted", t("（可选）", " (optional)"));
const part = (heading, content) => content && [h("h3", heading), content];
const entry = (id, summary, ...body) => h("details", { id }, h("summary", summary), h("div.pad", body));
const section = (heading, entries) => h("section.sheet", h("div.head", h("h2", heading)), entries);

const bodies = (content) =>
  Object.entries(content).map(([type, body]) =>
    h("p", h("code", type, " ", typeOf(body["x-itemSchema"] ?? body.schema)))
  );

function renderOperation({ method, path, operationId, description, parameters, requestBody, responses, ...names }) {
  const parameter = (p) =>
    row(
      p.name,
      { query: t("查询参数", "query"), path: t("路径", "path"), header: t("请求头", "header") }[p.in],
      " ",
      h("code", typeOf(p.schema)),
      optional(p.required),
      provisional(p),
      comment(p.description)
    );
  const response = ([status, r]) =>
    row(status === "default" ? "4xx, 5xx" : status, r.content ? bodies(r.content) : r.description);
  return entry(
    operationId,
    [h("code", `${method.toUpperCase()} ${path}`), " ", t(names["x-summary-zh"], names.summary), stable(names)],
    h("p", description ?? t("不需要访问令牌。", "Does not require an access token.")),
    part(t("参数", "Parameters"), parameters && h("dl.pairs", parameters.map(parameter))),
    part(t("请求", "Request"), requestBody && h("div", bodies(requestBody.content))),
    part(t("应答", "Responses"), h("dl.pairs", Object.entries(responses).map(response)))
  );
}

function renderType([name, { description, properties = {}, required = [] }]) {
  const field = ([key, schema]) =>
    row(key, h("code", typeOf(schema)), optional(required.includes(key)), provisional(schema), comment(schema.description));
  return entry(name, h("code", name), comment(description), h("dl.pairs", Object.entries(properties).map(field)));
}

function render({ openapi, tags, paths, components }) {
  const operations = Object.entries(paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, o]) => ({ method, path, ...o }))
  );
  return [
    h(
      "p.lead",
      t("控制台能做的，程序都能通过这些接口做。", "Everything that you can do in the console is also available through this API. "),
      h(
        "a",
        { href: source, download: "openapi.json" },
        t(`下载 OpenAPI ${openapi} 文件`, `Download as OpenAPI ${openapi}`)
      )
    ),
    h(
      "div.field",
      h("label", { for: "filter" }, t("查找路径、用途或字段", "Search by path, purpose or field")),
      h("input", { type: "text", id: "filter", autocomplete: "off", oninput: filter })
    ),
    h("p", { id: "nothing", role: "status" }),
    tags.map((tag) =>
      section(t(tag["x-name-zh"], tag.name), operations.filter((o) => o.tags.includes(tag.name)).map(renderOperation))
    ),
    section(t("数据类型", "Types"), Object.entries(components.schemas).map(renderType)),
  ];
}

function filter() {
  const wanted = $("#filter").value.trim().toLowerCase();
  for (const item of document.querySelectorAll("details")) {
    item.hidden = !item.textContent.toLowerCase().includes(wanted);
  }

  for (const group of document.querySelectorAll("section")) {
    group.hidden = !$("details:not([hidden])", group);
  }

  fill($("#nothing"), !$("section:not([hidden])") && t("没有找到。", "No matches found."));
}

function reveal(id) {
  const item = document.getElementById(id);
  if (!item?.matches("details")) {
    return;
  }

  item.hidden = item.parentElement.hidden = false;
  item.open = true;
  $("summary", item).focus();
}

async function start() {
  startShell({ title });
  const content = await api(source).then(render, () =>
    notice("no", t("节点连不上，请刷新重试。", "The node is unreachable. Reload to try again."))
  );
  fill($("#main"), h("div.page.narrow.reference", h("h1", title), content));
  addEventListener("hashchange", () => reveal(location.hash.slice(1)));
  reveal(location.hash.slice(1));
}

start();

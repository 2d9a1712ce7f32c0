// Renders /v1/openapi.json. The fragment names the operation or type that is expanded.

import { api } from "../lib/api.js";
import { $, fill, h, notice } from "../lib/dom.js";
import { startShell } from "../lib/shell.js";
import { t } from "../lib/text.js";

const specURL = "../v1/openapi.json";
const title = t("接口文档", "API reference");

function renderSchemaType(schema) {
  const name = schema.$ref?.split("/").pop();
  if (name) {
    return h("a", { href: `#${name}`, onclick: () => revealEntry(name) }, name);
  }

  if (schema.oneOf) {
    return schema.oneOf.map(renderSchemaType).join(" | ");
  }

  if (schema["x-extensible-enum"]) {
    return [...schema["x-extensible-enum"], "…"].join(" | ");
  }

  if (schema.items) {
    return [renderSchemaType(schema.items), "[]"];
  }

  if (schema.additionalProperties) {
    return ["{string: ", renderSchemaType(schema.additionalProperties), "}"];
  }

  return schema.format ?? [schema.type ?? "JSON"].flat().join(" | ");
}

// Descriptions are CommonMark, of which they use only code spans.
const renderCodeSpans = (text) => text.split("`").map((piece, i) => (i % 2 ? h("code", piece) : piece));
const renderDescription = (text) => text && h("p.muted", { lang: "en" }, renderCodeSpans(text));
const stableBadge = (item) => item["x-stability"] === "stable" && h("strong", t("（稳定）", " (stable)"));
const provisionalBadge = (item) =>
  item["x-stability"] === "provisional" && h("small.muted", t("（暂定）", " (provisional)"));
const row = (name, ...value) => [h("dt", h("code", name)), h("dd", value)];
const optionalBadge = (required) => !required && h("small.muted", t("（可选）", " (optional)"));
const subsection = (heading, content) => content && [h("h3", heading), content];
const collapsibleEntry = (id, summary, ...body) => h("details", { id }, h("summary", summary), h("div.pad", body));
const section = (heading, entries) => h("section.sheet", h("div.head", h("h2", heading)), entries);

const renderBodies = (content) =>
  Object.entries(content).map(([type, body]) =>
    h("p", h("code", type, " ", renderSchemaType(body["x-itemSchema"] ?? body.schema)))
  );

function renderOperation({ method, path, operationId, description, parameters, requestBody, responses, ...metadata }) {
  const renderParameter = (p) =>
    row(
      p.name,
      { query: t("查询参数", "query"), path: t("路径", "path"), header: t("请求头", "header") }[p.in],
      " ",
      h("code", renderSchemaType(p.schema)),
      optionalBadge(p.required),
      provisionalBadge(p),
      renderDescription(p.description)
    );
  const renderResponse = ([status, r]) =>
    row(status === "default" ? "4xx, 5xx" : status, r.content ? renderBodies(r.content) : r.description);
  return collapsibleEntry(
    operationId,
    [
      h("code", `${method.toUpperCase()} ${path}`),
      " ",
      t(metadata["x-summary-zh"], metadata.summary),
      stableBadge(metadata),
    ],
    h("p", description ?? t("不需要访问令牌。", "Does not require an access token.")),
    subsection(t("参数", "Parameters"), parameters && h("dl.pairs", parameters.map(renderParameter))),
    subsection(t("请求", "Request"), requestBody && h("div", renderBodies(requestBody.content))),
    subsection(t("响应", "Responses"), h("dl.pairs", Object.entries(responses).map(renderResponse)))
  );
}

function renderType([name, { description, properties = {}, required = [] }]) {
  const renderField = ([key, schema]) =>
    row(
      key,
      h("code", renderSchemaType(schema)),
      optionalBadge(required.includes(key)),
      provisionalBadge(schema),
      renderDescription(schema.description)
    );
  return collapsibleEntry(
    name,
    h("code", name),
    renderDescription(description),
    h("dl.pairs", Object.entries(properties).map(renderField))
  );
}

function render({ openapi, tags, paths, components }) {
  const operations = Object.entries(paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, o]) => ({ method, path, ...o }))
  );
  return [
    h(
      "p.lead",
      t("控制台的全部功能均可通过以下接口调用。", "Everything that you can do in the console is also available through this API. "),
      h(
        "a",
        { href: specURL, download: "openapi.json" },
        t(`下载 OpenAPI ${openapi} 文件`, `Download as OpenAPI ${openapi}`)
      )
    ),
    h(
      "div.field",
      h("label", { for: "filter" }, t("查找路径、用途或字段", "Search by path, purpose or field")),
      h("input", { type: "text", id: "filter", autocomplete: "off", oninput: applyFilter })
    ),
    h("p", { id: "nothing", role: "status" }),
    tags.map((tag) =>
      section(t(tag["x-name-zh"], tag.name), operations.filter((o) => o.tags.includes(tag.name)).map(renderOperation))
    ),
    section(t("数据类型", "Types"), Object.entries(components.schemas).map(renderType)),
  ];
}

function applyFilter() {
  const searchText = $("#filter").value.trim().toLowerCase();
  for (const item of document.querySelectorAll("details")) {
    item.hidden = !item.textContent.toLowerCase().includes(searchText);
  }

  for (const group of document.querySelectorAll("section")) {
    group.hidden = !$("details:not([hidden])", group);
  }

  fill($("#nothing"), !$("section:not([hidden])") && t("没有找到。", "No matches found."));
}

function revealEntry(id) {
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
  const content = await api(specURL).then(render, () =>
    notice("no", t("无法连接节点，请刷新重试。", "The node is unreachable. Reload to try again."))
  );
  fill($("#main"), h("div.page.narrow.reference", h("h1", title), content));
  addEventListener("hashchange", () => revealEntry(location.hash.slice(1)));
  revealEntry(location.hash.slice(1));
}

start();

// The names of credential types, from the national catalogue. A verdict brings its own.

import { api } from "./api.js";
import { t } from "./text.js";

/** Returns a Map from code to name for the entries of a catalogue. */
export const typeNamesByCode = (catalogue = []) =>
  new Map(catalogue.map((type) => [type.code, t(type.nameZh, type.nameEn ?? type.nameZh)]));

/** Asks the node for that Map. It is empty if the node gives no answer. */
export const fetchTypeNames = () =>
  api("../v1/credential-types?issuers=false").then(({ types }) => typeNamesByCode(types), () => new Map());

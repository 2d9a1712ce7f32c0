// The names of credential types, from the national catalogue. Verdicts already include the name of
// their type.

import { api } from "./api.js";
import { t } from "./text.js";

/** Returns a Map from code to name for the entries of a catalogue. */
export const typeNamesByCode = (catalogue = []) =>
  new Map(catalogue.map((type) => [type.code, t(type.nameZh, type.nameEn ?? type.nameZh)]));

/** Fetches a Map from type code to name. The Map is empty if the request fails. */
export const fetchTypeNames = () =>
  api("../v1/credential-types?issuers=false").then(({ types }) => typeNamesByCode(types), () => new Map());

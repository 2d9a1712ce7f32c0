// The officer's page. The address may name a proposal or a log position, but never a credential.

import { requireSession } from "../lib/session.js";
import { startShell } from "../lib/shell.js";
import { approvalScreen } from "./approval.js";
import { changeScreen } from "./change.js";
import { credentialScreen } from "./credential.js";
import { progressScreen } from "./progress.js";
import { ask, profile } from "./requests.js";
import { go, screens } from "./screen.js";
import { uploadScreen } from "./upload.js";

async function start(_, fragment) {
  Object.assign(profile, await ask("authority"));
  profile.name ??= profile.authority;
  const [, name = "credential", id] = /^#(approval|progress)=([0-9a-f]+)$/.exec(fragment) ?? [];
  go(name, id);
}

Object.assign(screens, {
  start, approval: approvalScreen, change: changeScreen, credential: credentialScreen, progress: progressScreen, upload: uploadScreen,
});
startShell({ page: "issue" }).then(async () => {
  await requireSession("authority");
  addEventListener("hashchange", () => go("start", location.hash));
  go("start", location.hash);
});

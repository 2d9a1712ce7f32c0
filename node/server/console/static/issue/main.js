// The officer's page. The address may name a proposal or a log position, but never a credential.

import { $, fill, h, notice } from "../lib/dom.js";
import { lossText } from "../lib/loss.js";
import { requireSession } from "../lib/session.js";
import { node, startShell } from "../lib/shell.js";
import { t } from "../lib/text.js";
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

function watchLoss() {
  const place = h("section.page.loss", { "aria-label": t("数据丢失", "Loss") });
  const show = () => {
    const loss = node.state?.loss;
    place.hidden = !loss;
    fill(
      place,
      loss &&
        notice(
          "no",
          lossText(loss),
          t(
            "。请核对这段时间的状态变更、审批和异议，缺少的请重新办理。",
            ". Check your status changes, approvals and objections of that time, and repeat those that are missing."
          )
        )
    );
  };

  $("#main").before(place);
  document.addEventListener("node", show);
  show();
}

Object.assign(screens, {
  start,
  approval: approvalScreen,
  change: changeScreen,
  credential: credentialScreen,
  progress: progressScreen,
  upload: uploadScreen,
});

startShell({ page: "issue" }).then(async () => {
  await requireSession("authority");
  watchLoss();
  addEventListener("hashchange", () => go("start", location.hash));
  go("start", location.hash);
});

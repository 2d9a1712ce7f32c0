// After a restore, operators and officers are told of the period until an operator acknowledges the
// report.

import { t, when } from "./text.js";

/** Describes an api.LossPeriod. */
export const lossText = ({ since, until }) =>
  t(
    `本省的系统从备份恢复过，${when(since)} 至 ${when(until)} 之间的变更可能已丢失`,
    `The province's system was restored from a backup. Changes made between ${when(since)} and ${when(until)} may have been lost`
  );

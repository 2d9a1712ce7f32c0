// After a restore, operators and officers are warned about the period in which changes may have
// been lost, until an operator acknowledges the report.

import { formatDayAndTime, t } from "./text.js";

/** Describes an api.LossPeriod. */
export const describeLoss = ({ since, until }) =>
  t(
    `本省系统曾从备份还原，${formatDayAndTime(since)} 至 ${formatDayAndTime(until)} 之间的变更可能已丢失`,
    `The province's system was restored from a backup. Changes made between ${formatDayAndTime(since)} and ${formatDayAndTime(until)} may have been lost`
  );

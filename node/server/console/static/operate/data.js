// Loads the state of the cluster and the federation.

import { api, timeoutSignal } from "../lib/api.js";
import { fetchWithSession } from "../lib/session.js";
import { unknownTask } from "../lib/tasks.js";
import { language } from "../lib/text.js";

// The number of authorities on the overview.
const maxAuthorityRows = 5;

/** Calls the API as the signed-in operator. */
export const callAPI = (path, options) => api(`../v1/${path}`, { send: fetchWithSession, ...options });

/** Returns the payload of a signed list, which the node has verified. */
export async function fetchSignedList(path) {
  const { payload } = await api(`../v1/${path}`, { timeout: 30_000 });
  return JSON.parse(new TextDecoder().decode(Uint8Array.from(atob(payload), (c) => c.charCodeAt(0))));
}

async function fetchFailedChecks() {
  const response = await fetch("../readyz?verbose", {
    headers: { "Accept-Language": language },
    signal: timeoutSignal(10_000),
  });
  const text = await response.text();
  if (!text.endsWith("ready\n")) {
    throw new Error(`HTTP ${response.status}`);
  }

  return [...text.matchAll(/^\[-\] ([\w-]+): (.*)$/gm)].map(([, name, detail]) => ({ name, detail }));
}

/**
 * Loads the data for all screens. secondsSince(time) uses the node's clock. failureTolerance is the
 * number of voters that may fail. localSuspension is the local province's entry if the province is
 * suspended or withdrawn. localDetail is its api.MemberDetail, or null if that cannot be loaded.
 */
export async function loadDashboardData() {
  const nodeRequest = api("../v1/node");
  const [node, localDetail, failedChecks, federation, { nodes: members }, reports, tasks, gaps] = await Promise.all([
    nodeRequest,
    // This request fails until a national list names the province.
    nodeRequest.then(({ province }) => callAPI(`country/members/${province}?limit=${maxAuthorityRows}`)).catch(() => null),
    fetchFailedChecks(),
    callAPI("federation"),
    callAPI("cluster/members"),
    callAPI("cluster/reports"),
    callAPI("tasks").then((list) => list.tasks, () => [unknownTask()]),
    callAPI("gaps?limit=0").catch(() => null),
  ]);
  const now = Date.parse(reports.now);
  const voters = members.filter((m) => m.voter);
  const healthyVoters = voters.filter((m) => m.reachable && m.health !== "unhealthy").length;
  return {
    localSuspension: node.provinces.find((p) => p.province === node.province && p.status !== "admitted"),
    node,
    localDetail,
    failedChecks,
    members,
    tasks,
    gaps,
    now,
    healthyVoters,
    voterCount: voters.length,
    failureTolerance: healthyVoters - Math.floor(voters.length / 2) - 1,
    reports: reports.nodes,
    missing: reports.missing,
    checks: reports.checks,
    provinces: federation.provinces.map((p) => ({ ...node.provinces.find((q) => q.province === p.province), ...p })),
    backup: reports.nodes.map((r) => r.backup).filter((b) => b.last).sort((a, b) => b.last.localeCompare(a.last))[0],
    secondsSince: (time) => (now - Date.parse(time)) / 1000,
  };
}

import { startShell } from "../lib/shell.js";

startShell({ page: "check" });

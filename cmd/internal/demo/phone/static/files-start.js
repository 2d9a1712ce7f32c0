// Navigates from the printed link to the authority of the first file. An HTTP redirect would not
// work: the link may be clicked on another site, such as a web terminal, and a node refuses that
// site a session.

import { callDemo } from "./call.js";

sessionStorage.removeItem("file");
callDemo("GET", "files").then(
  ([first]) => location.replace(`${first.desk}/enter`),
  () => {} // callDemo has already shown the error.
);

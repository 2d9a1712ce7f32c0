//go:build integration

package console

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hutong-project/hutong/trust/trusttest/tier"
)

// summaryScript prints the text of the summary of 4,000 routine events, of which five differ.
const summaryScript = `
const element = () =>
	({ setAttribute() {}, classList: { add() {} }, replaceChildren(...all) { this.toString = () => all.join(" "); } });
globalThis.document = { createElementNS: element, documentElement: element(), addEventListener() {} };
globalThis.addEventListener = () => {};
globalThis.location = new URL("https://node.example/");
Object.defineProperty(globalThis, "localStorage", { value: { getItem: (name) => name === "language" ? "en" : null } });
const { renderSummary } = await import("./issue/statement.js");
const subject = (n) => String(n).padStart(64, "0");
const events = Array.from({ length: 4000 }, (_, n) =>
	({ kind: "credential", subject: subject(n), status: "cancelled", expires: "2040-06-01T00:00:00Z" }));
events[1111].kind = "certificate";
events[2222].corrects = { position: 71, index: 5 };
events[3333].status = "valid";
events[3444].successor = { province: "520000", subject: subject(9876) };
events[3555].expires = "2031-06-01T00:00:00Z";
console.log(renderSummary(events, 20).join(" "));
`

// A script renders the approval summary of 4,000 cancellations. It must show the five events that differ,
// however far down they are: one about a certificate (subject 1111), a correction of event 71/5 (2222), a
// reinstatement (3333), one with a successor in province 520000, and one that expires in 2031.
func TestSummaryShowsALineWhateverItsRow(t *testing.T) {
	tier.RequireTool(t, "node")
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("static")); err != nil {
		t.Fatal(err)
	}

	for name, text := range map[string]string{"package.json": `{"type":"module"}`, "summary.js": summaryScript} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	out, err := exec.CommandContext(t.Context(), "node", filepath.Join(dir, "summary.js")).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	for _, want := range []string{
		"0000 1111", "a certificate", "0000 2222", "71/5", "0000 3333", "520000 …0000 9876", "2031",
	} {
		if !strings.Contains(string(out), want) {
			t.Errorf("the summary is missing %q:\n%s", want, out)
		}
	}
}

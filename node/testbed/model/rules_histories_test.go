package model_test

import (
	"strings"
	"testing"
)

// shrunkHistories are the histories with which TestRules has found bugs. To add one, paste the steps
// that it printed.
var shrunkHistories = map[string]string{
	"a row that returns keeps a backdated suspension": `
		row licence valid
		delete-row licence
		officer licence suspended backdated
		row licence valid`,

	"a new state directory sends a held suspension that has no mark": `
		mass-change suspended
		row licence valid
		row permit suspended
		delete-row licence
		row licence suspended
		lose-connector-state
		row permit valid`,

	"a row does not lift a suspension of the same second": `
		row licence suspended
		row licence valid
		officer licence suspended same-second
		sync`,

	"reinstating a file keeps a backdated suspension of its licence": `
		row licence-pdf valid
		officer licence-pdf suspended
		officer licence suspended backdated
		officer licence-pdf valid`,

	"reinstating a file keeps an earlier suspension of its licence": `
		row licence-pdf valid
		officer licence suspended
		officer licence-pdf other
		officer licence-pdf valid`,

	"a backdated reinstatement changes the expiry date": `
		row licence valid until-1h
		row licence suspended backdated
		row licence valid until-yesterday backdated`,

	"an undone replacement does not count as a suspension in the table": `
		row licence-v2 revoked
		correct licence suspended
		row licence valid`,

	"a deleted row keeps a suspension under a new subject key": `
		row licence valid
		rotate-subject-key
		officer licence suspended
		delete-row licence
		row licence valid`,

	"an archive is affirmed before the table is connected": `
		affirm permit until-40d
		affirm permit-copy permanent unlisted
		sync
		affirm permit until-40d unlisted
		sync`,

	"a reinstated licence needs a row after its deleted row has expired": `
		row licence suspended until-1h
		delete-row licence
		positive-coverage 0s
		officer licence valid
		wait 2h`,

	"an officer affirms a resealed file whose row has the earlier revision": `
		row permit valid
		affirm permit-resealed permanent
		sync
		renew-row permit until-1h
		wait 2h`,

	"a file without a row is suspended and reinstated after a key rotation": `
		affirm permit permanent
		rotate-subject-key
		officer permit suspended
		sync
		officer permit valid
		sync`,

	"a file loses its row and is reinstated after a key rotation": `
		row permit valid
		rotate-subject-key
		officer permit suspended
		lose-connector-state
		delete-row permit
		officer permit valid
		sync`,

	"a row is deleted while the state directory is lost": `
		row permit valid
		lose-connector-state
		replace-file permit-copy
		row permit-copy revoked`,

	"an officer reinstates a file whose expired row was deleted": `
		row permit suspended
		rotate-subject-key
		row permit valid
		row permit gibberish until-1h
		wait 2h
		delete-row permit
		officer permit valid
		sync`,

	"an officer reinstates a replaced file after the state directory is lost": `
		row permit valid
		rotate-subject-key
		row licence valid
		replace-file permit-copy
		lose-connector-state
		row licence valid
		officer permit valid
		delete-row licence`,

	"an expired version that was held back is not valid when the penalty ends": `
		officer licence suspended
		row licence-v2 valid until-yesterday
		officer licence other
		sync`,

	"a version that was held back expires while the connector is down": `
		officer licence suspended
		row licence-v2 valid until-1h
		officer licence other
		wait 2h unsynced
		sync`,

	"positive coverage reaches linked and reinstated licences": `
		affirm licence-pdf permanent
		positive-coverage 0s
		officer licence valid
		sync
		row licence valid undated
		renew-row licence permanent`,

	"an officer's proposed affirmation does not hold back the table's date": `
		row permit valid
		require-second-officer
		affirm permit until-1h unlisted
		row permit valid until-yesterday
		require-heartbeats
		wait 1m`,

	"an officer's proposed affirmation does not hold back a date that becomes due": `
		row permit valid
		renew-row permit until-1h unsynced
		require-second-officer
		require-heartbeats
		affirm permit until-1h unlisted
		wait 2h`,

	"an officer and the table revoke a licence before either is approved": `
		row licence valid
		require-second-officer
		require-heartbeats
		officer licence revoked
		row licence revoked
		wait 2h`,

	"an ordinary expiry needs no second officer, even with several keys": `
		require-second-officer
		require-heartbeats
		rotate-subject-key
		row licence valid until-40d
		wait 30h
		wait 45d`,

	"a row does not lift an officer's second suspension, which is backdated": `
		row licence suspended
		officer licence suspended
		require-second-officer
		row licence valid until-1h
		officer licence suspended backdated
		row licence valid`,

	"a version that an officer blocks is not part of a mass change": `
		officer licence suspended
		lower-limit
		sync
		row permit suspended
		row licence-v2 valid until-2d
		row permit valid`,

	"the hold mark of a file that was never affirmed ends with its row": `
		lower-limit
		sync
		row permit suspended unsynced
		row permit-copy suspended
		lose-connector-state
		delete-row permit unsynced
		delete-row permit-copy`,

	"a hold mark outlasts a backdated reinstatement": `
		row permit valid
		mass-change suspended
		row licence suspended
		officer licence valid backdated
		delete-row licence`,

	"a file follows its own row once the expired row of its later revision is deleted": `
		row permit-resealed valid until-yesterday
		row permit valid until-1h
		affirm permit-resealed permanent unlisted
		delete-row permit-resealed`,

	"ended rows are archived": `
		require-heartbeats
		row licence revoked
		row permit revoked
		archive`,

	"many rows get a new status word": `
		require-heartbeats
		row licence valid
		row permit valid
		mass-change gibberish
		confirm
		repair`,

	"a suspension ends without a time while a row is archived": `
		require-heartbeats
		row licence suspended
		row permit revoked
		lift-and-archive`,

	"files are sealed under an unlisted renewal": `
		require-heartbeats
		sync
		unlisted-files valid`,

	"cancelled files are sealed under an unlisted renewal": `
		require-heartbeats
		sync
		unlisted-files cancelled`,

	"a hold counts a bad row whose past expiry date is sent anyway": `
		row permit valid
		row permit valid undated
		row permit-resealed valid until-1h unsynced
		lower-limit
		require-heartbeats
		wait 2h`,

	"a held reinstatement outlasts one of the two rows of a file": `
		row permit-resealed valid
		officer permit suspended
		mass-change suspended
		row permit-resealed valid unsynced
		officer permit valid
		officer permit suspended
		row permit valid until-1h
		delete-row permit`,

	"deleting the row of a later revision renews a date that the table has shown": `
		row permit valid
		row permit-resealed valid until-1h
		affirm permit until-1h unlisted
		row licence valid
		delete-row permit-resealed
		wait 2h`,

	"a row returns after its licence has expired": `
		row licence valid until-1h
		set-expiry licence until-1h
		delete-row licence
		wait 2h
		repair`,

	"a restore goes back behind the second of two unknown words": `
		row licence valid
		row licence gibberish
		row licence valid unsynced
		officer licence valid
		row licence gibberish
		repair from-backup`,

	"an unreadable date follows an empty one": `
		row permit valid
		row permit valid undated
		row permit valid unreadable`,

	"the new row of an affirmed file has an unreadable date": `
		affirm permit permanent unlisted
		row permit valid unreadable`,

	"repairing a date does not lift an officer's later suspension": `
		row licence suspended
		row licence valid unreadable
		officer licence suspended
		row licence valid`,

	"repairing a held date does not lift an officer's later suspension": `
		row licence valid
		mass-change suspended
		officer licence valid
		row licence valid unreadable
		officer licence suspended
		row licence valid`,

	"confirming a held renewal keeps the date that an officer has entered since": `
		row licence valid
		mass-change suspended
		row licence valid
		row permit valid until-yesterday
		row permit valid until-1h
		affirm permit until-yesterday unlisted
		confirm`,

	"confirming a licence's held renewal keeps an officer's later date": `
		row permit valid
		mass-change suspended
		row permit valid
		row licence valid until-yesterday
		row licence valid until-2d
		set-expiry licence until-1h
		sync
		confirm
		wait 2h`,

	"a cancelled licence has no row, and was never listed": `
		sync
		wait 1m`,

	"a row without a date does not make an undated file valid": `
		row licence valid undated
		list licence until-1h
		wait 2h`,

	"an activation does not end an officer's suspension": `
		row licence not-active
		officer licence suspended
		row licence valid`,

	"a renewal that is older than an officer's date does not replace it": `
		row licence valid until-yesterday
		renew-row licence until-40d unsynced
		set-expiry licence until-1h
		sync
		wait 2h`,

	"a restore does not revive a licence that was ended early": `
		row licence valid until-40d
		renew-row licence until-yesterday
		restore-row licence
		row permit valid until-40d
		renew-row permit until-yesterday
		restore-row permit`,

	"an officer's revocation of the OFD stops the PDF": `
		row permit valid
		row permit-ofd valid
		officer permit-ofd revoked
		sync`,

	"an officer's revocation of the PDF stops the OFD": `
		row permit valid
		row permit-ofd valid
		officer permit revoked
		sync`,

	"without an interval, a suspension is sent but not lifted": `
		row licence valid
		drop-interval
		row licence suspended
		row licence valid
		row permit valid
		require-heartbeats
		sync`,

	"without an interval, a linked file still gets its licence's date": `
		affirm licence-pdf permanent
		drop-interval
		row licence valid until-1h
		wait 2h`,

	"without an interval, the node still counts the marks of a hold that has ended": `
		archive
		row licence-pdf suspended
		drop-interval
		row licence valid`,

	"the node still shows a hold after the interval is dropped": `
		row licence valid
		row permit valid
		mass-change suspended
		drop-interval
		wait 1m`,

	"a confirmed restore waits for the interval": `
		row licence valid
		row permit valid
		drop-interval
		mass-change suspended
		repair from-backup
		confirm
		require-heartbeats
		sync`,

	"an unreadable row does not end the mark unlisted": `
		list licence permanent unlisted
		row licence valid unreadable
		set-expiry licence permanent
		delete-row licence`,

	"an expiry date that would fall on midnight": `
		row licence valid until-2d same-second
		wait 30h
		wait 30h`,
}

// This replays the minimal histories of table edits and officers' actions with which TestRules once found
// bugs. After each step, the real verdicts must agree with the model.
func TestShrunkHistories(t *testing.T) {
	for name, text := range shrunkHistories {
		t.Run(name, func(t *testing.T) {
			var history []ruleStep
			for line := range strings.Lines(strings.TrimSpace(text)) {
				history = append(history, must(parseStep(line)))
			}

			if stepCount, err := runRules(t, history, new(outcomes)); err != nil {
				t.Errorf("this history fails:\n%s\n%v", formatHistory(history[:stepCount]), err)
			}
		})
	}
}

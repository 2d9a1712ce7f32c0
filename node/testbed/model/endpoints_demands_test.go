package model_test

// A request may demand a holder.

// demandAnother returns the name and the number of somebody who does not hold the licence.
func (v *visit) demandAnother() (name, number string) {
	v.WrongRequirement = true
	v.excused = true
	v.detail += ", for another holder"
	return "王五", citizenNumber(0)
}

// askDemand demands the licence's holder or another. Only a code and an OFD file state their holder.
func askDemand(v *visit) {
	f := v.chooseForm(v.licence.forms)
	body := object{"credential": f.data, "holderName": v.licence.holder}
	if f.isText() {
		body["credential"] = string(f.data)
	}

	v.excused = v.licence.truth.IsFile || f.format == pdfCopy || f.format == printout
	if v.turn/7%2 == 0 {
		body["holderName"], body["holderNumber"] = v.demandAnother()
	}

	var j judgement
	if v.send(request{body: body}, &j).ok() {
		v.recordJudgement(j)
	}
}

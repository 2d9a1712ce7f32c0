// Package province has `hutong province`, the commands that change a province's key directory. The work is done by admin/province.
package province

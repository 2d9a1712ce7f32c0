// Package national has `hutong national`, the commands of the national coordinator. The work is done by admin/coordinator.
package national

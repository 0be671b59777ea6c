package gpu

import "time"

// ForgetQuery makes the next call of Troubles query the driver.
func (p *Pool) ForgetQuery() { p.checked = time.Time{} }

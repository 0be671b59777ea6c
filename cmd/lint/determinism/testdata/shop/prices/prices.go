package prices

import "os"

func Net(gross int) int { return gross * 100 / 119 }

func Current() []byte { return read() }

// read is no problem by itself.
func read() []byte {
	// The test expects the next line at this number.
	data, _ := os.ReadFile("prices")
	return data
}

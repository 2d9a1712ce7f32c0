package keyserver

// With the real number of rounds, the tests would spend nearly all their time deriving keys.
func init() { kdfRounds = 10 }

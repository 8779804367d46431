// Waits for a timer of Go's runtime.
package main

import "time"

func main() {
	<-time.After(3 * time.Second)
}

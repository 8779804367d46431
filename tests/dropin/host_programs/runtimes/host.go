// Go: the scheduler interrupts threads by signals and ends those that a goroutine has locked.
package main

/*
#cgo LDFLAGS: -lvotequorum
#define _GNU_SOURCE
#define SERVICE "services/votequorum.h"
#include "../each_service.h"

static int connect_call_close(void)
{
	service_t service;
	int result;

	// With either library, while more than 128 connections wait for corosync.
	while ((result = service_open(&service)) == CS_ERR_TRY_AGAIN) {
		usleep(10000);
	}
	return result == SERVICE_OK && service_call(service) == SERVICE_OK &&
	       service_track(service) == SERVICE_OK && service_dispatch(service) == SERVICE_OK &&
	       service_close(service) == SERVICE_OK;
}
*/
import "C"

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
)

func main() {
	C.start()
	before := C.resources_held()
	var failed int32
	var group sync.WaitGroup
	for i := 0; i < 200; i++ {
		group.Add(1)
		go func() {
			defer group.Done()
			// Never unlocked: the thread ends with the goroutine.
			runtime.LockOSThread()
			if C.connect_call_close() == 0 {
				atomic.AddInt32(&failed, 1)
			}
		}()
		runtime.GC()
	}
	group.Wait()
	if failed == 0 {
		fmt.Println("ok calls of threads that end with their goroutine")
	} else {
		fmt.Println("not ok calls of threads that end with their goroutine:", failed, "failed")
	}
	if C.resources_held().rings > before.rings {
		fmt.Println("not ok no ring is lost")
	}
}

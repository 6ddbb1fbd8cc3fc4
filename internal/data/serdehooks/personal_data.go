package serdehooks

import "sync/atomic"

// personalData is global because neither the type of a value nor the context of a call shows where a plaintext goes.
var personalData atomic.Bool

// NotePersonalData records that the process holds the plaintext of a sealed value.
func NotePersonalData() {
	if !personalData.Load() { // a store for each value would make the workers contend
		personalData.Store(true)
	}
}

// SawPersonalData reports whether that has happened. The engine must then write no value that the user has not asked it to store.
func SawPersonalData() bool { return personalData.Load() }

// Package erasure checks that sealed values leave no plaintext anywhere, and that an erasure does not break restores.
package erasure

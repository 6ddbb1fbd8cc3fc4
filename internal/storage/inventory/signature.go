package inventory

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"github.com/weirstream/weir/internal/dataflow/graph"
)

// maxSignature limits the recorded text of a signature, in bytes, because the whole inventory is one Kafka record.
const maxSignature = 2000

// SignatureOf returns the recorded form of a node's signature. A text that is too long, or that JSON would alter, ends in its hash.
func SignatureOf(n *graph.Node) string {
	head := strings.ToValidUTF8(n.Signature[:min(len(n.Signature), maxSignature)], "")
	if head == n.Signature {
		return head
	}
	return fmt.Sprintf("%s... (sha256 %.16x)", head, sha256.Sum256([]byte(n.Signature)))
}

// IsRedefined reports whether the stored data of a node was computed under another signature.
func (t Topic) IsRedefined(n *graph.Node) bool {
	return t.Signature != "" && !t.HasSignatureOf(n)
}

// HasSignatureOf reports whether the recorded signature is that of a node, with any of its reductions.
func (t Topic) HasSignatureOf(n *graph.Node) bool {
	marks, matches := strings.CutPrefix(t.Signature, SignatureOf(n))
	for _, r := range n.Reductions {
		marks = strings.TrimPrefix(marks, r.Mark)
	}
	return matches && marks == ""
}

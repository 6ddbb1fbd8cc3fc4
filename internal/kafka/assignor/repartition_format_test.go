package assignor

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member of 610407de writes the lowest format that these sections name, and format 1 without them.
func TestMetadataAndAssignmentsEndWithTheFormatSection(t *testing.T) {
	s := &script{t: t}
	m := s.add(topologyOf(4), true)
	s.round(s.members)

	joined := kmsg.NewConsumerMemberMetadata()
	require.NoError(t, joined.ReadFrom(m.b.JoinGroupMetadata(nil, nil, -1)))
	require.True(t, bytes.HasSuffix(joined.UserData, []byte{5, 1, 3}), "%x", joined.UserData)

	assigned := kmsg.NewConsumerMemberAssignment()
	require.NoError(t, assigned.ReadFrom(m.stored))
	require.True(t, bytes.HasSuffix(assigned.UserData, []byte{5, 2, 3, 3}), "%x", assigned.UserData)
}

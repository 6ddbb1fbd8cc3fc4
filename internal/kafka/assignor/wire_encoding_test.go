package assignor

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirstream/weir/internal/data/varint"
)

func someMember() memberData {
	return memberData{
		instance: "host-1", fingerprint: "2 sub-topologies", generation: 41, attempt: 3,
		owned:      []Task{{0, 1}, {0, 300}, {7, 0}},
		warm:       []WarmTask{{Task{0, 1}, 1 << 40}, {Task{2, 2}, 0}},
		partitions: map[string][]int32{"clicks": {1, 300}, "orders": {0}},
	}
}

func someShare() shareData {
	return shareData{
		generation: 42, fingerprint: "2 sub-topologies", tasks: []Task{{0, 1}, {7, 0}}, release: []Task{{0, 300}}, rejoin: true,
		partitions: map[string][]int32{"clicks": {1}, "orders": {0}},
	}
}

func TestWireRoundTrip(t *testing.T) {
	copying, answering := someMember(), someMember()
	copying.copying = &ReplicaStatus{Standbys: 1, Zone: "a", Ready: []Task{{0, 2}}}
	answering.copying, answering.address = copying.copying, "10.0.0.7:8090"
	for _, want := range []memberData{someMember(), copying, answering, {generation: -1, partitions: map[string][]int32{}}} {
		metadata := want.encode([]string{"clicks", "orders"})
		got, err := parseMember(metadata)
		require.NoError(t, err)
		require.Equal(t, want, got)
		var meta kmsg.ConsumerMemberMetadata
		require.NoError(t, meta.ReadFrom(metadata))
		require.Equal(t, []string{"clicks", "orders"}, meta.Topics, "brokers keep the offsets of topics that members subscribe to")
	}
	for _, want := range []shareData{someShare(), {verdict: wrongTopology, partitions: map[string][]int32{}}} {
		got, err := parseShare(want.encode())
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

const formatSection = "\x05\x01\x03"

// Unknown sections from newer versions are skipped, and malformed ones are rejected.
func TestWireSections(t *testing.T) {
	var meta kmsg.ConsumerMemberMetadata
	require.NoError(t, meta.ReadFrom(someMember().encode(nil)))
	known := bytes.TrimSuffix(meta.UserData, []byte("\x01"+formatSection))
	for sections, ok := range map[string]bool{
		"\x00":                     true,
		"\x01\x65\x03abc":          true,
		"\x02\x65\x03abc\x66\x00":  true,
		"\x02\x65\x03abc\x65\x00":  false, // duplicate tag
		"\x01\x65\x04abc":          false, // truncated
		"\x01\x65\x03abcd":         false, // bytes left over
		"\x01\x65\x83\x00abc":      false, // non-minimal varint
		"\xff\xff\xff\xff\xff\x01": false,
	} {
		meta.UserData = append(bytes.Clone(known), sections...)
		got, err := parseMember(meta.AppendTo(nil))
		require.Equal(t, ok, err == nil, "%q: %v", sections, err)
		if ok {
			require.Equal(t, someMember(), got)
		}
	}
}

func TestWireRejectsMalformedData(t *testing.T) {
	header := string(encodeHeader())
	for name, userData := range map[string]string{
		"nothing":          "",
		"another program":  "\x00\x01",
		"another version":  "W\x02",
		"cut off":          header + "\x03ab",
		"unsorted tasks":   header + "\x00\x00\x00\x00\x02\x00\x01\x00\x00\x00\x00",
		"doubled tasks":    header + "\x00\x00\x00\x00\x02\x00\x01\x00\x01\x00\x00",
		"too many tasks":   header + "\x00\x00\x00\x00\xff\xff\xff\xff\x07",
		"task too large":   header + "\x00\x00\x00\x00\x01\xff\xff\xff\xff\x0f\x00\x00\x00",
		"number too large": header + "\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff\xff\x7f",
	} {
		meta := kmsg.NewConsumerMemberMetadata()
		meta.UserData = []byte(userData)
		_, err := parseMember(meta.AppendTo(nil))
		require.ErrorIs(t, err, varint.ErrMalformed, name)
		assignment := kmsg.NewConsumerMemberAssignment()
		assignment.UserData = []byte(userData)
		_, err = parseShare(assignment.AppendTo(nil))
		require.ErrorIs(t, err, varint.ErrMalformed, name)
	}
	_, err := parseMember([]byte{1})
	require.Error(t, err)
	_, err = parseShare(nil)
	require.Error(t, err)
}

func TestSortedWarm(t *testing.T) {
	require.Equal(t, []WarmTask{{Task{0, 1}, 9}, {Task{1, 0}, 0}},
		sortedWarm([]WarmTask{{Task{1, 0}, 0}, {Task{0, 1}, 4}, {Task{0, 1}, 9}, {Task{0, 2}, -1}, {Task{-1, 2}, 5}}))
}

// FuzzParse checks that the parsers do not panic and that accepted input survives a round trip.
func FuzzParse(f *testing.F) {
	meta, assignment := kmsg.NewConsumerMemberMetadata(), kmsg.NewConsumerMemberAssignment()
	if meta.ReadFrom(someMember().encode(nil)) != nil || assignment.ReadFrom(someShare().encode()) != nil {
		f.Fatal("seeds do not parse")
	}
	f.Add(meta.UserData)
	f.Add(assignment.UserData)
	f.Add(meta.UserData[:9])
	f.Fuzz(func(t *testing.T, userData []byte) {
		_, _ = parseMember(userData)
		_, _ = parseShare(userData)
		m := kmsg.NewConsumerMemberMetadata()
		m.UserData = userData
		if d, err := parseMember(m.AppendTo(nil)); err == nil {
			again, err := parseMember(d.encode(nil))
			require.NoError(t, err)
			require.Equal(t, d, again)
		}
		a := kmsg.NewConsumerMemberAssignment()
		a.UserData = userData
		if d, err := parseShare(a.AppendTo(nil)); err == nil {
			again, err := parseShare(d.encode())
			require.NoError(t, err)
			require.Equal(t, d, again)
		}
	})
}

func TestWireMatchesReleasedVersions(t *testing.T) {
	var meta kmsg.ConsumerMemberMetadata
	written := func(d memberData) []byte {
		require.NoError(t, meta.ReadFrom(d.encode(nil)))
		return meta.UserData
	}
	const first = "W\x01\x06host-1\x102 sub-topologies*\x03\x03\x00\x01\x00\xac\x02\x07\x00" +
		"\x02\x00\x01\x80\x80\x80\x80\x80\x20\x02\x02\x00"
	const copies = "\x01\x01\x06\x01a\x01\x01\x00\x02"
	copying := someMember()
	copying.copying = &ReplicaStatus{Standbys: 1, Zone: "a", Ready: []Task{{0, 2}}}
	require.Equal(t, first+"\x01"+formatSection, string(written(someMember())))
	require.Equal(t, first+"\x02"+copies[1:]+formatSection, string(written(copying)))
	answering := copying
	answering.address = "h:1"
	require.Equal(t, first+"\x03"+copies[1:]+"\x02\x03h:1"+formatSection, string(written(answering)))
	for text, want := range map[string]memberData{first + "\x00": someMember(), first + copies: copying} {
		meta.UserData = []byte(text)
		got, err := parseMember(meta.AppendTo(nil))
		require.NoError(t, err)
		require.Equal(t, want.copying, got.copying)
		require.Equal(t, want.owned, got.owned)
		require.Empty(t, got.address)
	}
}

func TestParseMemberInfo(t *testing.T) {
	member, share := someMember(), someShare()
	member.address, member.copying = "10.0.0.7:8090", &ReplicaStatus{Ready: []Task{{0, 9}, {3, 3}}}
	share.copies = []Task{{0, 9}, {1, 1}}
	var joined kmsg.ConsumerMemberMetadata
	var assigned kmsg.ConsumerMemberAssignment
	require.NoError(t, joined.ReadFrom(member.encode(nil)))
	require.NoError(t, assigned.ReadFrom(share.encode()))
	seen, err := ParseMemberInfo(&joined, &assigned)
	require.NoError(t, err)
	require.Equal(t, MemberInfo{Instance: "host-1", Address: "10.0.0.7:8090", Tasks: share.tasks,
		Copies: []Task{{0, 9}, {1, 1}, {3, 3}}}, seen)
	_, err = ParseMemberInfo(&kmsg.ConsumerMemberMetadata{}, &assigned)
	require.ErrorIs(t, err, varint.ErrMalformed)
	_, err = ParseMemberInfo(&joined, &kmsg.ConsumerMemberAssignment{})
	require.ErrorIs(t, err, varint.ErrMalformed)
}

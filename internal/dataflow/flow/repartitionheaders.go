package flow

// Header keys in repartition topics. They are part of the stored format.
const (
	// CarriedHeader is the first header of a data record. It holds the record's carried watermark.
	CarriedHeader = "w"
	// ControlHeader is the only header of a watermark record.
	ControlHeader = "weir.control"
)

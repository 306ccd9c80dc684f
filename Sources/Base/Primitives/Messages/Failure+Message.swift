extension Failure: StructMessage {
    public static let blank = Failure(.internal, "")

    /// The underlying error is sent as part of the message text.
    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var (kind, text) = (code.description, description)
        try coder.field(1, "code", &kind)
        try coder.field(2, "message", &text)
        try coder.field(3, "cause_name", &causeName)
        try coder.field(4, "cause_subject", &causeSubject)
        if coder.isReading { (code, message, cause) = (Code(description: kind), text, nil) }
    }
}

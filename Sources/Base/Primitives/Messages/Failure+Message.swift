extension Failure: StructMessage {
    public static let blank = Failure(.internal, "")

    /// The cause is sent as part of the message text.
    public mutating func fields(_ coder: inout MessageCoder) throws(MessageError) {
        var (kind, text) = (code.description, description)
        try coder.field(1, "code", &kind)
        try coder.field(2, "message", &text)
        if coder.isReading { self = Failure(Code(description: kind), text) }
    }
}

import Primitives

/// A `HOST:PORT` to listen on, with IPv6 addresses in brackets.
struct ListenAddress: Hashable, Sendable {
    /// An IPv6 address is stored without its brackets.
    let host: String
    let port: Int

    init(_ text: String) throws(Failure) {
        guard let colon = text.lastIndex(of: ":"), colon != text.startIndex,
            let port = UInt16(text[text.index(after: colon)...])
        else { throw ListenAddress.refusal(text) }
        host = text[..<colon].filter { $0 != "[" && $0 != "]" }
        self.port = Int(port)
    }

    static func refusal(_ text: String) -> Failure {
        Failure(.invalidArgument, "\"\(text)\" is not an address of the form HOST:PORT")
    }
}

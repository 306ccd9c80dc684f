public import ClusterModel

/// The header fields in which an error response states its cause, so that its body stays Docker's.
public enum CauseFields {
    public static let name = "Swarm-Cause"
    public static let subject = "Swarm-Cause-Subject"
    /// A subject may be a client's own text of any length, and proxies limit the size of a response's head.
    static let subjectBytes = 256

    /// The subject is left out unless it consists of visible ASCII characters, as every valid name does.
    public static func fields(of cause: Cause) -> [(name: String, value: String)] {
        let bytes = cause.subject.utf8
        let fits = (1...subjectBytes).contains(bytes.count) && bytes.allSatisfy { (0x21...0x7e).contains($0) }
        return [(name, cause.name)] + (fits ? [(subject, cause.subject)] : [])
    }

    /// Nil for the response of Docker's daemon, of a proxy, or of the registry's API.
    ///
    /// - Parameter field: returns the value of a header field.
    public static func cause(in field: (String) -> String?) -> Cause? {
        field(name).map { Cause(name: $0, subject: field(subject) ?? "") }
    }
}

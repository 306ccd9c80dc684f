/// Work that the cluster keeps a record of, such as a deployment.
package protocol CommandRecord: AnyObject, Sendable {
    /// The header by which a request belongs to the record.
    ///
    /// - Throws: if the work must send no further request.
    func header() async throws -> (String, String)?
    func warn(_ text: String)
}

extension EngineClient {
    /// The record to which the current task's requests and warnings belong.
    @TaskLocal package static var record: (any CommandRecord)?
}

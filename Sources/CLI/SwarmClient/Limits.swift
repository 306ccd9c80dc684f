/// All limits of this module.
package enum ClientLimits {
    /// Size of a response that is not a stream.
    package static let answerBytes = 64 << 20
    package static let connectSeconds: Int64 = 10
    /// How long a waiting command retries after its daemon has gone away.
    package static let restartSeconds = 30
    /// The pause between those attempts.
    static let retryMilliseconds = 200
    /// Chunk size for a program's streams.
    static let streamPieceBytes = 1 << 16
    /// Size of the response head of a hijacked connection.
    static let answerHeadBytes = 1 << 16
    /// Concurrent connections to the daemon. Leaves room for requests besides the 50 that a command sends to containers
    /// or nodes at once.
    static let connections = 60
    /// Size of a file with certificates or a key.
    package static let keyFileBytes = 4 << 20
    /// Size of the `config.json` of Docker's client.
    package static let dockerConfigBytes = 16 << 20
}

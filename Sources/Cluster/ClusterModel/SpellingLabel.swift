extension ServiceSpec {
    /// The hidden label that records how a client wrote the spec. It has no effect on the service.
    public static let spellingLabel = "com.docker.swarm.spelling"
}

/// The encrypted overlay and the containers' DNS resolver.
public enum NetworkMetric: Metric, CaseIterable {
    case sessions, frames, bytes, drops, failedSends, handshakes
    case queries, answers, forwarded

    public var definition: MetricDefinition {
        switch self {
        case .sessions: .gauge("swarm_overlay_sessions", "Nodes that this one has keys with.")
        case .frames: .counter("swarm_overlay_frames_total", "Frames between this node's containers and others.")
        case .bytes: .counter("swarm_overlay_bytes_total", "Bytes of these frames.")
        case .drops: .counter("swarm_overlay_dropped_total", "Frames and datagrams that went no further, by reason.")
        case .failedSends: .counter("swarm_overlay_send_failures_total", "Datagrams that the kernel did not take.")
        case .handshakes: .counter("swarm_overlay_handshakes_total", "Keys that were agreed on with other nodes.")
        case .queries: .counter("swarm_dns_queries_total", "Questions of containers to this node's resolver.")
        case .answers: .counter("swarm_dns_answers_total", "Its answers, by DNS's code.")
        case .forwarded: .counter("swarm_dns_forwarded_total", "Questions that it asked other resolvers.")
        }
    }
}

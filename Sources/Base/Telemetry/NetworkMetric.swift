/// The encrypted overlay, the containers' DNS resolver, and the front door.
public enum NetworkMetric: Metric, CaseIterable {
    case sessions, frames, bytes, drops, failedSends, handshakes
    case queries, answers, forwarded
    case responses

    public var definition: MetricDefinition {
        switch self {
        case .sessions: .gauge("swarm_overlay_sessions", "Nodes with which this node has an encrypted overlay session.")
        case .frames: .counter("swarm_overlay_frames_total", "Overlay frames exchanged with other nodes, by direction.")
        case .bytes:
            .counter("swarm_overlay_bytes_total", "Bytes of overlay frames exchanged with other nodes, by direction.")
        case .drops: .counter("swarm_overlay_dropped_total", "Overlay frames and datagrams dropped, by reason.")
        case .failedSends:
            .counter("swarm_overlay_send_failures_total", "Overlay datagrams that the kernel refused to send.")
        case .handshakes: .counter("swarm_overlay_handshakes_total", "Overlay key exchanges with other nodes, by role.")
        case .queries: .counter("swarm_dns_queries_total", "DNS queries from containers to this node's resolver.")
        case .answers: .counter("swarm_dns_answers_total", "DNS responses from this node's resolver, by response code.")
        case .forwarded:
            .counter("swarm_dns_forwarded_total", "DNS queries that this node forwarded to upstream resolvers.")
        case .responses:
            .counter(
                "swarm_http_responses_total", "Responses of the reverse proxy on this node, by route and status class.")
        }
    }
}

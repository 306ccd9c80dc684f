import ClusterModel
import NodeExchange

/// Splits updates and removals into messages, sorted by key so that a task's dependencies precede the task.
struct MessageParts {
    private(set) var parts: [(updates: [AssignmentItem], removals: [AssignmentKey])] = [([], [])]

    init(_ updates: [MeasuredItem], _ removals: [AssignmentKey]) {
        var bytes = 0
        func add(_ size: Int, isFull: Bool) {
            if bytes > 0, isFull || bytes + size > AssignmentLimits.bytesPerMessage {
                parts.append(([], []))
                bytes = 0
            }
            bytes += size
        }
        for key in removals.sorted() {
            add(AssignmentLimits.bytesPerRemoval, isFull: false)
            parts[parts.count - 1].removals.append(key)
        }
        let keys = updates.map(\.item.key)
        for index in keys.indices.sorted(by: { keys[$0] < keys[$1] }) {
            let isFull = parts[parts.count - 1].updates.count >= AssignmentLimits.itemsPerMessage
            add(updates[index].bytes, isFull: isFull)
            parts[parts.count - 1].updates.append(updates[index].item)
        }
    }
}

public import ClusterModel

extension Agent {
    /// Notes that a task's container has written to the binds at these targets.
    public mutating func onWrites(_ id: TaskID, to targets: [String]) -> [Directive] {
        guard var record = records[id], record.isRunning else { return [] }
        let written = Set(record.status.writtenBinds + targets).sorted()
        if written == record.status.writtenBinds { return [] }
        record.status.container?.writtenBinds = written
        records[id] = record
        return [.save(record), .report(id, record.status)]
    }
}

extension ClusterTask {
    /// Returns the task with Docker's placeholders expanded in its mounts, so that each task can have its own volume:
    /// `data-{{.Task.Slot}}`.
    ///
    /// - Parameter node: the node that runs the task.
    public func withOwnMounts(on node: NodeNames) -> ClusterTask {
        var task = self
        for index in spec.container.mounts.indices {
            task.spec.container.mounts[index].fill { expanded($0, on: node) }
        }
        return task
    }
}

extension Mount {
    /// Transforms all strings of the mount that may contain placeholders.
    mutating func fill(_ text: (String) -> String) {
        target = text(target)
        switch source {
        case .bind(let path, let propagation, let createsSource):
            source = .bind(path: text(path), propagation: propagation, createsSource: createsSource)
        case .volume(let name, let copiesImageContent, var definition):
            definition.options = definition.options.mapValues(text)
            definition.labels = definition.labels.mapValues(text)
            source = .volume(name: text(name), copiesImageContent: copiesImageContent, definition: definition)
        case .tmpfs, .image: break
        }
    }
}

public import ClusterModel
public import Primitives

extension RevisionHistory {
    /// The default target of a rollback: the latest revision that differs from the current one, without those whose
    /// canary has not passed. Rollbacks have no trial, so such a version would get all requests.
    ///
    /// - Parameters:
    ///   - services: the subject's present services.
    ///   - subject: its name in messages.
    /// - Throws: ``Failure`` `failedPrecondition` if there is none.
    public func previous(of services: [Service], _ subject: String) throws(Failure) -> Entry {
        let today = entries.last?.services ?? []
        guard let latest = entries.lastIndex(where: { !$0.isSame(as: today) }) else {
            throw Failure(.failedPrecondition, "\(subject) has no earlier revision")
        }
        let proven = services.compactMap(\.provenSpec)
        func unproven(in entry: Entry) -> ServiceSpec? {
            entry.services.first { spec in
                proven.contains {
                    $0.name == spec.name && ServiceUpdates.taskVersionChanges(spec.keepingWhatIsNoRevision(of: $0), $0)
                }
            }
        }
        guard let spec = unproven(in: entries[latest]) else { return entries[latest] }
        if let fit = entries[..<latest].last(where: { unproven(in: $0) == nil }), !fit.isSame(as: today) { return fit }
        throw Failure(
            .failedPrecondition,
            "revision \(entries[latest].number) of \(subject) has a version of \(spec.name) whose canary did not pass: "
                + "choose a revision with --to")
    }
}

extension Service {
    /// The spec that serves while a canary is tested, and after one was taken back; otherwise nil.
    fileprivate var provenSpec: ServiceSpec? {
        if isTestingCanary { return previousSpec }
        return previousSpec == nil && update?.cause == .canaryTakenBack ? spec : nil
    }
}

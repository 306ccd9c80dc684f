public import ClusterModel
public import ClusterState
public import Primitives

extension ClusterTables {
    /// The caller's name, with the commit that its `git push` is deploying to the stack.
    public func author(_ caller: Caller, ofStack name: String?, now: Timestamp) -> Author {
        guard let push = name.flatMap({ stack(named: $0) })?.source?.attempt, push.runner == caller.author.name,
            let end = push.leaseEnd, now < end
        else { return caller.author }
        return Author(name: caller.author.name, commit: push.commit)
    }

    /// The author to store with a service or revision. Nil in a cluster without a log, unless the stack comes from git.
    public func storedAuthor(_ caller: Caller, ofStack name: String?, now: Timestamp) -> Author? {
        keepsAudit || name.flatMap({ stack(named: $0) })?.source != nil ? author(caller, ofStack: name, now: now) : nil
    }

    /// The service as the caller's update would store it.
    public func signed(_ service: Service, by caller: Caller, now: Timestamp) -> Service {
        let changes = signed([.update(.service(service), bySpec: true)], by: caller, now: now)
        guard case .update(.service(let stored), _)? = changes.first else { return service }
        return stored
    }

    /// Names the caller in each service that gets a new revision, and in that revision.
    public func signed(_ changes: [Change], by caller: Caller, now: Timestamp) -> [Change] {
        guard keepsAudit || stacks.count > 0 else { return changes }
        var changed: [ServiceID: Service] = [:]
        func signed(_ service: Service) -> ClusterObject {
            if services[service.id]?.spec.isSameRevision(as: service.spec) == true { return .service(service) }
            var service = service
            service.author = storedAuthor(caller, ofStack: service.spec.stack, now: now)
            changed[service.id] = service
            return .service(service)
        }
        let withServices = changes.map { change -> Change in
            switch change {
            case .create(.service(let service)): .create(signed(service))
            case .update(.service(let service), let bySpec): .update(signed(service), bySpec: bySpec)
            default: change
            }
        }
        return withServices.map { change in
            guard case .create(.revision(var revision)) = change, case .service(let id) = revision.subject,
                let service = changed[id], revision.services.first?.isSameRevision(as: service.spec) == true
            else { return change }
            revision.author = service.author
            return .create(.revision(revision))
        }
    }
}

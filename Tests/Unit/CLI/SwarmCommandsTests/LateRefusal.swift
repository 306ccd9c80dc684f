import ClusterModel
import EnginePorts
import Primitives
import Synchronization

/// Accepts a service in a deployment's trial and in its plan, and refuses it afterwards, as if the cluster had changed in between.
final class LateRefusal: Sendable {
    private let name: String
    private let acceptances = Atomic(2)

    init(of name: String) { self.name = name }

    var check: ServiceCheck {
        { [self] spec, _ in
            guard spec.name == name, acceptances.wrappingSubtract(1, ordering: .relaxed).oldValue <= 0 else {
                return []
            }
            throw Failure(.invalidArgument, "not here")
        }
    }
}

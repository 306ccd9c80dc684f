import ClusterModel
import EngineAPI
import Primitives
import Synchronization

/// Accepts a service in a deployment's trial and refuses it afterwards, as if the cluster had changed in between.
final class LateRefusal: Sendable {
    private let name: String
    private let wasTried = Mutex(false)

    init(of name: String) { self.name = name }

    var check: ServiceCheck {
        { [self] spec, _ in
            guard spec.name == name, wasTried.withLock({ exchange(&$0, with: true) }) else { return [] }
            throw Failure(.invalidArgument, "not here")
        }
    }
}

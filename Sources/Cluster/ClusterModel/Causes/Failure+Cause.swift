public import Primitives

extension Failure {
    /// The cause that the API states for this failure.
    public var refusalCause: Cause {
        causeName.isEmpty ? Cause(RefusalCause.other) : Cause(name: causeName, subject: causeSubject)
    }

    public func because(_ kind: RefusalCause, subject: String = "") -> Failure {
        var failure = self
        (failure.causeName, failure.causeSubject) = (kind.rawValue, subject)
        return failure
    }

    /// The same failure, told as a part of a larger operation.
    public func prefixed(_ context: String) -> Failure {
        var failure = self
        failure.message = "\(context): \(message)"
        return failure
    }

    // These have Docker's words, which its clients look for.

    public static var unknownRoute: Failure { Failure(.notFound, "page not found").because(.unknownRoute) }

    public static func noSuchContainer(_ name: String) -> Failure {
        Failure(.notFound, "No such container: \(name)").because(.noSuchContainer, subject: name)
    }
}

/// Who may call a route. Administrators may call all.
enum RouteAccess: Hashable, Sendable {
    /// The answer tells nothing about a stack.
    case anyone
    case view(Scope)
    case deploy(Scope)
    case admin

    /// The object whose stack decides. Its name is the second segment of the path, except for images.
    enum Scope: Hashable, Sendable {
        /// The path names no stack. The handler filters its answer by `caller`, or admission checks what it writes.
        case filtered
        /// The answer mixes all stacks.
        case everything
        case stack(String), service(String), task(String), secret(String), config(String), container(String)
        /// A container's processes and files. Its task must be within its stack's policy, or a deployer would get the
        /// rights that an administrator has given the container.
        case inside(String)
        /// Like ``inside(_:)``, for the container of an exec.
        case exec(String)
        /// Images that are read, by name or id.
        case images([String])
        /// A name that is given to an image, or taken from it.
        case imageName(String)
    }
}

extension Route {
    var access: RouteAccess {
        switch self {
        case .brief(let route): route.access
        case .stream(let route): route.access
        case .subject(let route): route.access
        }
    }
}

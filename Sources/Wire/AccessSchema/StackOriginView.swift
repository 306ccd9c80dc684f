// swift-format-ignore-file: AlwaysUseLowerCamelCase

public import DockerSchema

/// An item of `GET /stacks/origins`: a stack that keeps the files of its last deployment.
public struct StackOriginView: Codable, Hashable, Sendable {
    public var Stack: String
    /// False for a removed stack.
    public var HasServices: Bool = false
    /// Whether a deployer other than the caller may have written the files.
    public var Foreign: Bool = false
    /// The member `origin` of ``KeptFiles/Settings``, which has no value of a variable; nil if there is none.
    public var Origin: JSONValue?

    public init(Stack: String) { self.Stack = Stack }
}

/// All limits of this module.
enum SchemaLimits {
    /// Maximum nesting of arrays and objects, because parsing them is recursive.
    static let jsonDepth = 512
    /// The kernel's maximum length of a path component.
    static let fileNameBytes = 255
}

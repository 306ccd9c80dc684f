/// The limits of this module.
enum ImageContentsLimits {
    /// Each file takes a few hundred bytes of memory while an image is explored.
    static let files = 4_000_000
    /// Maximum symlinks followed in one path, as in Linux.
    static let linkHops = 40
    /// A Linux file name has at most 255 bytes.
    static let filterCharacters = 255
    /// Maximum paths in the list of wasted space.
    static let listedWaste = 1_000
}

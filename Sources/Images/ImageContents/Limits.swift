/// The limits of this module.
enum ImageContentsLimits {
    /// Maximum files per image. Each takes a few hundred bytes of memory while the image is explored.
    static let files = 4_000_000
    /// Maximum symlinks followed in one path, as in Linux.
    static let linkHops = 40
    /// Maximum length of the search text, the same as that of a Linux file name.
    static let filterCharacters = 255
    /// Maximum paths in the list of wasted space.
    static let listedWaste = 1_000
}

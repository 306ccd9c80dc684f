import Primitives

/// The limits of this module. Each name includes its unit.
enum ImageStoreLimits {
    /// A repository name, registry included (distribution spec, as Docker's reference grammar).
    static let maximumNameCharacters = 255
    static let maximumTagCharacters = 128

    /// The distribution spec requires registries to accept at least 4 MiB. Anything larger is treated as an attack.
    static let maximumManifestBytes = 4 << 20
    static let maximumConfigBytes = 8 << 20
    static let maximumIndexFileBytes = 64 << 20
    /// Maximum size of a registry's error response.
    static let maximumErrorBodyBytes = 64 << 10
    /// Docker's own limit is 127; overlayfs accepts 500 lower directories.
    static let maximumLayersPerImage = 400
    static let maximumManifestsPerIndex = 1_000

    static let maximumLayerEntries = 4_000_000
    /// Maximum uncompressed size of a layer, and of a single file, including sparse ones.
    static let maximumLayerBytes: Int64 = 128 << 30
    /// Maximum compressed size of a layer, according to its descriptor.
    static let maximumBlobBytes: Int64 = 64 << 30
    static let maximumPathBytes = 4_096
    /// NAME_MAX of Linux.
    static let maximumFileNameBytes = 255
    /// Memory for the names and directory attributes of a layer while it is converted to a file system image. A layer
    /// that needs more is unpacked into a directory.
    static let maximumTreeBytes = 32 << 20
    /// Inodes are written in batches of this size.
    static let inodeBatchBytes = 256 << 10
    /// From this size on, writing a chunk directly is cheaper than copying it into the write buffer.
    static let largePieceBytes = 64 << 10
    /// Memory for the paths of a layer's directories, which are kept until it is fully written.
    static let maximumFolderTimesBytes = 64 << 20
    static let maximumPathDepthComponents = 256
    /// Maximum symlinks followed in one path, as in Linux.
    static let maximumPathLinkHops = 40
    /// XATTR_SIZE_MAX of Linux.
    static let maximumXattrBytes = 64 << 10
    /// Symbolic links followed inside an archive of `docker save`.
    static let maximumArchiveLinkHops = 8

    /// The minimum disk usage of a file or directory on most file systems.
    static let smallestFileBytes = 4 << 10
    /// Maximum bytes written between two checks of the free space.
    static let uncheckedWriteBytes = 16 << 20
    /// The number of shares that free space is divided into between checks. Exceeds the number of layers and blobs
    /// written concurrently.
    static let diskWriters = 16

    /// A new image is about to be used, so the collector and the size limit leave it for this long.
    static let evictionGracePeriod = Duration.seconds(600)

    static let concurrentLayersPerPull = 3
    /// Maximum layers unpacked during their download, each on its own thread. Others are unpacked after the download.
    static let layersUnpackedOnArrival = 6
    /// Delay before a pulled image is synced to disk, unless an operation needs it synced earlier.
    static let settleDelay = Duration.seconds(3)
    /// Threads for unpacking and hashing, off the cooperative pool: one for each concurrent layer of a pull, and one to
    /// spare.
    static let blockingThreads = 4
    static let fileChunkBytes = 1 << 20
    static let archiveBlockBytes = 256 << 10
    /// The size of a tar header, which tells whether a file is an archive.
    static let archiveProbeBytes = 512
    /// Blocks of a layer that are decompressed ahead of unpacking.
    static let archiveBlocksAhead = 4
    /// Compression level, from 1 to 9, for layers created on this node.
    static let gzipLevel = 3

    static let registryAttempts = 5
    static let firstRetryDelayMilliseconds: Int64 = 250
    static let maximumRetryDelayMilliseconds: Int64 = 5_000
    /// The longest `Retry-After` that is honored. A longer one is reported to the caller.
    static let maximumRetryAfter = Duration.seconds(120)
    /// The longest `Retry-After` of a rate limit that a task's pull waits for before it asks other nodes.
    static let retryAfterBeforePeers = Duration.seconds(2)
    /// How long a task waits in all for a rate limit to end, and its first and longest pause unless the registry asks
    /// for more.
    static let rateLimitPatience = Duration.seconds(600)
    static let rateLimitBackoff = Backoff(first: .seconds(5), ceiling: .seconds(60))
    /// Memory for manifests that registries have sent, and their number.
    static let recentManifestBytes = 2 << 20
    static let recentManifests = 512
    /// The tokens that are kept. Each job of a CI system may bring an account of its own.
    static let cachedAuthorizations = 512
    /// How long a mirror may take to answer for a manifest, before the next source is asked.
    static let mirrorTimeoutSeconds: Int64 = 15
    /// Maximum tags per repository, and per response.
    static let maximumTagsPerRepository = 10_000
    static let tagsPerAnswer = 1_000
    /// A check for newer images keeps no tags, and reads the lists of repositories with a tag for each build.
    static let maximumCheckedTags = 100_000
    static let checkTimeout = Duration.seconds(10)
    static let tagCheckTimeout = Duration.seconds(25)
    static let longestCheckPause = Duration.seconds(5)
    static let rememberedBuildTimes = 2_000
    /// Reproducible builds state a time in 1970 or 1980, so a time before 2001 says nothing.
    static let earliestBuildTime = Duration.seconds(1_000_000_000)
    static let maximumTagListBytes = 4 << 20
    /// How long to cache whether a host name resolves into an insecure network.
    static let addressLifetimeSeconds: Int64 = 60
    /// How long a registry's certificates are used before their files are read again.
    static let certificateLifetimeSeconds: Int64 = 10
    static let connectTimeoutSeconds: Int64 = 10
    /// A connection is closed after this long without data.
    static let idleTimeoutSeconds: Int64 = 60
    /// Maximum consecutive redirects.
    static let redirects = 5
    static let responseHeadTimeoutSeconds: Int64 = 60
    /// Timeout for resolving a tag to a digest, which is optional for services.
    static let digestTimeoutSeconds: Int64 = 5
    /// Timeout for looking up an image's platforms, which is optional for services.
    static let platformsTimeoutSeconds: Int64 = 10
    /// The registry responds to an upload only after receiving all of it.
    static let uploadTimeoutHours: Int64 = 12
    /// Size of one read of a blob from another node, which is also the maximum in flight.
    static let peerReadBytes = 4 << 20
    /// A token without `expires_in` is valid for 60 s (distribution token spec). Tokens are renewed early by the
    /// margin.
    static let defaultTokenLifetimeSeconds: Int64 = 60
    static let tokenRenewalMarginSeconds: Int64 = 10
    /// Time allowed between pushing blobs and their manifest, and between a manifest and its name. Unreferenced content
    /// is then removed.
    static let pushGracePeriod = Duration.seconds(3600)
    /// Maximum nesting depth of indexes.
    static let maximumIndexDepth = 8
    /// Minimum hexadecimal digits in an image id prefix.
    static let minimumIDPrefixDigits = 4
}

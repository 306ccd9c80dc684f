import EngineAPI

// The API module and the image store declare types with the same names.
typealias APICredentials = RegistryCredentials
typealias APIImageProgress = ImageProgress
typealias APIImageRemoval = ImageRemoval
typealias APIImagePlatform = ImagePlatform
typealias APINodeFacts = NodeFacts
typealias APIExecRequest = ExecRequest
typealias APILogOptions = LogOptions

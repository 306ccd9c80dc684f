// swift-format-ignore-file: AlwaysUseLowerCamelCase

import DockerSchema
import Primitives

/// A chat of a Telegram bot, from the URL of the Bot API's `sendMessage`.
struct TelegramChat {
    private struct Body: Encodable {
        struct Entity: Encodable {
            var type = "pre"
            var offset = 0
            /// In UTF-16 code units.
            var length: Int
        }

        var chat_id: String
        var message_thread_id: Int?
        var text: String
        var entities: [Entity]
        var link_preview_options = ["is_disabled": true]
    }

    /// The URL without its query.
    let endpoint: String
    private let chat: String
    private let topic: Int?

    init(url: String) throws(Failure) {
        endpoint = String(url.prefix { $0 != "?" })
        let given = try parameters(of: url, among: ["chat_id", "message_thread_id"])
        (chat, topic) = (given["chat_id"] ?? "", given["message_thread_id"].flatMap { Int($0) })
        try demand(
            endpoint.lowercased().hasSuffix("/sendmessage") && !chat.isEmpty,
            "Telegram needs a URL like https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID")
        try demand(topic != nil || given["message_thread_id"] == nil, "message_thread_id must be a number")
    }

    /// The whole text is one preformatted block, in which Telegram finds no mentions, commands or links.
    func body(text: String) throws -> [UInt8] {
        try DockerJSON.encode(
            Body(chat_id: chat, message_thread_id: topic, text: text, entities: [Body.Entity(length: text.utf16.count)])
        )
    }
}

#include "CToml.h"

#define TOML_ENABLE_FORMATTERS 0
#define TOML_EXCEPTIONS 0
#define TOML_MAX_NESTED_VALUES 8
// Some assertions of toml++ fail on invalid text, which it goes on to report as an error.
#undef NDEBUG
#define TOML_ASSERT(condition) static_cast<void>(0)
#include <toml++/toml.h>

#include <algorithm>
#include <vector>

namespace {

struct Reporter {
    void *context;
    void (*report)(void *, ctoml_event);

    void send(ctoml_kind kind, const std::string &key, std::string_view text = "") const {
        report(context, {kind, key.c_str(), text.data(), text.size(), 0, 0});
    }

    void walk(const std::string &key, const toml::node &node) const {
        if (auto table = node.as_table()) {
            // toml++ sorts a table by its keys.
            std::vector<const toml::key *> keys;
            for (auto &&member : *table) keys.push_back(&member.first);
            std::sort(keys.begin(), keys.end(), [](auto a, auto b) { return a->source().begin < b->source().begin; });
            send(CTOML_TABLE, key);
            for (auto name : keys) walk(std::string(name->str()), *table->get(name->str()));
            send(CTOML_END, key);
        } else if (auto array = node.as_array()) {
            send(CTOML_ARRAY, key);
            for (auto &item : *array) walk("", item);
            send(CTOML_END, key);
        } else if (auto text = node.as_string()) {
            send(CTOML_STRING, key, text->get());
        } else {
            std::ostringstream out;
            out.precision(15);
            out << std::boolalpha;
            node.visit([&](auto &value) {
                if constexpr (toml::is_value<decltype(value)>) out << value.get();
            });
            send(CTOML_OTHER_VALUE, key, out.str());
        }
    }
};

} // namespace

void ctoml_read(const char *text, size_t bytes, void *context, void (*report)(void *, ctoml_event)) {
    auto result = toml::parse(std::string_view(text, bytes));
    if (result) return Reporter{context, report}.walk("", result.table());
    auto reason = result.error().description();
    auto place = result.error().source().begin;
    report(context, {CTOML_ERROR, "", reason.data(), reason.size(), place.line, place.column});
}

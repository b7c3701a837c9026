#pragma once

#include "mongodb/bson/bson.hpp"

/// The parts of Extended JSON and of the shell's syntax that plain JSON lacks. Errors are `bad_data`.
namespace moldau::connectors::mongodb {

/// Converts a document such as `{"$oid": "…"}` into the value that it stands for. Returns a missing value for any other
/// document.
[[nodiscard]] result<bson_value> from_type_wrapper(const bson_view& wrapper);

/// `ObjectId("…")`, `ISODate("…")`, `MinKey` and their like.
[[nodiscard]] result<bson_value> call_shell_function(std::string_view function, const bson_view& arguments);

[[nodiscard]] result<bson_value> make_regex(std::string_view pattern, std::string_view options);

/// Each name keeps its first place and its last value.
[[nodiscard]] result<bson_value> without_repeated_names(const bson_view& document);

/// Appends the content of a string in either kind of quotes. Returns false for a bad escape or half a surrogate pair.
[[nodiscard]] bool append_unescaped(std::string& to, std::string_view content);

}  // namespace moldau::connectors::mongodb

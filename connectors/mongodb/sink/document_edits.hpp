#pragma once

#include <span>

#include "core/values/java_pattern.hpp"
#include "mongodb/bson/bson.hpp"

/// The edits of the sink's post-processors. Each returns a new document.
namespace moldau::connectors::mongodb {

struct projection {
  bool keeps_listed = false;
  std::vector<std::string> paths = {};
};

/// Paths such as "a.b" enter arrays. `*` is any one field, `**` all that is nested, and "pre*" any name with that
/// start. A kept document keeps only the fields that are listed too.
[[nodiscard]] std::string keep_fields(const bson_view& document, std::span<const std::string> paths);
[[nodiscard]] std::string drop_fields(const bson_view& document, std::span<const std::string> paths);

/// Null items of arrays stay.
[[nodiscard]] std::string without_nulls(const bson_view& document);

/// In the name of each field whose path matches `paths`, replaces all matches of `pattern`.
struct regex_rename {
  values::java_pattern paths;
  values::java_pattern pattern;
  std::string replacement;
};

/// `renames` maps paths that begin with `root` to new names; `rules` then apply in their order. Errors: `bad_data` if a
/// new name is taken.
[[nodiscard]] result<std::string> rename_fields(const bson_view& document, const std::string& root,
                                                const connect::properties& renames,
                                                std::span<const regex_rename> rules = {});

/// {a: {b: 1}} becomes {"a.b": 1}.
[[nodiscard]] std::string flatten_fields(const bson_view& document);

}  // namespace moldau::connectors::mongodb

#pragma once

#include <span>

#include "mongodb/bson/bson.hpp"

/// Compact tables of settings, and helpers to read their values.
namespace moldau::connectors::mongodb {

struct setting {
  std::string_view name;
  config_type type;
  /// Empty: none.
  std::string_view default_value;
  std::string_view doc;
  /// Separated by blanks, and compared without case. An empty value is allowed too.
  std::string_view choices = {};
};

/// A setting of the Java connector that can't be honoured, and mustn't be ignored.
struct refused_setting {
  std::string_view name;
  /// The one value that is accepted, besides an empty one.
  std::string_view harmless;
  std::string_view note;
};

void declare(config_definition& into, std::span<const setting> table);
void declare(config_definition& into, std::span<const refused_setting> table);

/// An error whose message begins with the setting's name.
[[nodiscard]] std::unexpected<error> bad_setting(std::string_view name, std::string_view why);
/// Turns an error of `bad_setting` into the result of a connector's `check`.
[[nodiscard]] std::vector<config_mistake> mistakes_of(const error& why);

/// Without blanks around it.
[[nodiscard]] std::string text_of(const settings& with, std::string_view name);
/// The value of `name`, or of `fallback` if that is empty.
[[nodiscard]] std::string text_of(const settings& with, std::string_view name, std::string_view fallback);
[[nodiscard]] bool has_value(const settings& with, std::string_view name, std::string_view wanted);

/// Reads JSON that must be a document, or an array of documents. An empty setting gives an empty string.
[[nodiscard]] result<std::string> json_setting(const settings& with, std::string_view name, bson_type wanted);

}  // namespace moldau::connectors::mongodb

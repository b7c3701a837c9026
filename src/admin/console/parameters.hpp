#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/operations/connectors.hpp"
#include "core/http/message.hpp"
#include "moldau/core/result.hpp"

namespace moldau::console {

using operations::connector_config;

/// The query of a GET, or the JSON body of a POST. All errors are `invalid_argument`.
class parameters {
 public:
  parameters() = default;
  explicit parameters(std::map<std::string, std::string> texts) : texts_(std::move(texts)) {}
  /// Refuses names that aren't `known`. A known name that ends in "[]" takes a list.
  [[nodiscard]] static result<parameters> read(const http::request& request, const std::vector<std::string>& known);

  [[nodiscard]] bool has(const std::string& name) const { return texts_.contains(name); }
  [[nodiscard]] const std::map<std::string, std::string>& all_texts() const { return texts_; }
  /// A required parameter.
  [[nodiscard]] result<std::string> text(const std::string& name) const;
  [[nodiscard]] std::string text_or(const std::string& name, std::string fallback) const;
  /// Required unless there is a `fallback`.
  [[nodiscard]] result<std::int64_t> number(const std::string& name, std::int64_t least, std::int64_t most,
                                            std::optional<std::int64_t> fallback = {}) const;
  /// One of `choices`; the first is the default.
  [[nodiscard]] result<std::string> choice(const std::string& name, const std::vector<std::string>& choices) const;
  [[nodiscard]] result<connector_config> config() const;
  /// A list of strings; empty if it is missing.
  [[nodiscard]] result<std::vector<std::string>> texts(const std::string& name) const;
  /// A list of objects; empty if it is missing.
  [[nodiscard]] result<std::vector<parameters>> rows(const std::string& name,
                                                     const std::vector<std::string>& known) const;

 private:
  [[nodiscard]] static result<parameters> read_object(std::string_view text, const std::vector<std::string>& known);

  /// The JSON of each item.
  std::map<std::string, std::vector<std::string>> lists_;
  std::map<std::string, std::string> texts_;
  std::optional<connector_config> config_;
};

}  // namespace moldau::console

#include "core/schema/client/mock_registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <mutex>
#include <vector>

#include "core/http/target.hpp"
#include "core/schema/definitions.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::schema {
namespace {

class mock_registry {
 public:
  result<std::string> answer(std::string_view method, std::string_view target, const std::string& body) {
    std::string_view path = target.substr(0, target.find('?'));
    const auto skip = [&](std::string_view prefix) {
      const bool matches = path.starts_with(prefix);
      if (matches) path.remove_prefix(prefix.size());
      return matches;
    };
    if (method == "GET" && path == "/subjects") return list_subjects();
    if (method == "GET" && skip("/schemas/ids/")) {
      const std::size_t id = number_in(path);
      if (id == 0 || id > schemas_.size()) return fail(errc::not_found, fmt::format("Schema {} not found", path));
      return definition_json(schemas_[id - 1]);
    }
    if (skip("/subjects/")) {
      const std::string_view encoded = path.substr(0, path.find('/'));
      const std::string subject = http::percent_decode(encoded, false).value_or("");
      skip(encoded);
      if (method == "POST" && (path.empty() || path == "/versions")) return post(subject, body, !path.empty());
      if (method == "GET" && skip("/versions/")) {
        return describe(subject, path == "latest" ? subjects_[subject].size() : number_in(path));
      }
    }
    return fail(errc::invalid_argument, fmt::format("a mock:// registry doesn't support {} {}", method, target));
  }

 private:
  static std::size_t number_in(std::string_view text) { return connect::detail::parse<std::size_t>(text).value_or(0); }

  /// The item's position, counted from 1; past the end if it is missing.
  template <typename T>
  static std::size_t find_or_add(std::vector<T>& all, const T& item, bool adds) {
    const auto index = static_cast<std::size_t>(std::ranges::find(all, item) - all.begin());
    if (adds && index == all.size()) all.push_back(item);
    return index + 1;
  }

  result<std::string> post(const std::string& subject, const std::string& body, bool registers) {
    MOLDAU_TRY_ASSIGN(definition schema, read_definition(values::parse_json(body).value_or(connect::value())));
    // White space makes no other schema.
    if (const auto json = values::parse_json(schema.text)) schema.text = values::to_json(*json);
    return describe(subject, find_or_add(subjects_[subject], find_or_add(schemas_, schema, registers), registers));
  }

  result<std::string> describe(const std::string& subject, std::size_t version) {
    const std::vector<std::size_t>& ids = subjects_[subject];
    if (version == 0 || version > ids.size()) {
      return fail(errc::not_found, fmt::format("subject {} has no such schema or version", subject));
    }
    json_members out{{"version", static_cast<std::int32_t>(version)},
                     {"id", static_cast<std::int32_t>(ids[version - 1])}};
    add_definition(out, schemas_[ids[version - 1] - 1]);
    return values::to_json(connect::value::map(out));
  }

  [[nodiscard]] std::string list_subjects() const {
    std::vector<connect::value> names;
    for (const auto& [subject, ids] : subjects_) {
      if (!ids.empty()) names.emplace_back(subject);
    }
    return values::to_json(connect::value::array(names));
  }

  std::vector<definition> schemas_;
  std::map<std::string, std::vector<std::size_t>> subjects_;
};

}  // namespace

result<std::string> ask_mock_registry(const std::string& address, std::string_view method, std::string_view target,
                                      const std::string& body) {
  static std::mutex mutex;
  static std::map<std::string, mock_registry> registries;
  const std::lock_guard held(mutex);
  return registries[address].answer(method, target, body);
}

}  // namespace moldau::schema

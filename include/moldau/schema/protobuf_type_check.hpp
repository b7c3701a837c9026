#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

#include "moldau/core/result.hpp"
#include "moldau/schema/serde_registry.hpp"

namespace moldau::schema::detail {

[[nodiscard]] inline std::vector<int> message_path_of(const google::protobuf::Descriptor& type) {
  std::vector<int> path;
  for (const auto* at = &type; at != nullptr; at = at->containing_type()) path.insert(path.begin(), at->index());
  return path;
}

/// Protobuf parses most messages as any type, so `protobuf_serde` asks the registry for a record's type. Thread safe.
class protobuf_type_check {
 public:
  result<void> check(const serde_registry& registry, std::int32_t id, std::vector<int> path,
                     const google::protobuf::Descriptor& wanted) {
    const std::pair key(id, std::move(path));
    std::unique_lock held(mutex_);
    if (const auto found = outcomes_.find(key); found != outcomes_.end()) return found->second;
    held.unlock();
    const result<std::string> file = registry.protobuf_file(id);
    // Reading works without a registry. The message's position in its file must then be the program's.
    if (!file && (file.error().code == errc::malformed || key.second != message_path_of(wanted))) {
      return fail(file.error().code,
                  "the data may be no " + std::string(wanted.full_name()) + ": " + file.error().message);
    }
    const result<void> outcome = file ? compare(*file, key.second, wanted) : result<void>();
    held.lock();
    if (outcomes_.size() >= outcomes_max) outcomes_.clear();
    return outcomes_[key] = outcome;
  }

 private:
  using message = google::protobuf::DescriptorProto;
  using message_list = google::protobuf::RepeatedPtrField<message>;

  static result<void> compare(const std::string& serialized, const std::vector<int>& path,
                              const google::protobuf::Descriptor& wanted) {
    google::protobuf::FileDescriptorProto file;
    if (!file.ParseFromString(serialized)) return fail(errc::malformed, "the registry's Protobuf schema is invalid");
    const auto has_name = [&](const message& each) { return each.name() == wanted.name(); };
    // A program may have its own name for a message, unless the writer uses that name for another one.
    const bool may_be_renamed = std::none_of(file.message_type().begin(), file.message_type().end(), has_name);
    std::string written = "message that its schema lacks";
    // Writers differ in whether a path counts the types of map entries.
    for (const bool counts_entries : {true, false}) {
      const message* const found = find_message(file.message_type(), path, counts_entries);
      if (found == nullptr) continue;
      if (has_name(*found) || (may_be_renamed && has_fields_of(*found, wanted))) return {};
      written = found->name();
    }
    return fail(errc::malformed, "the data is a " + written + ", not a " + std::string(wanted.name()));
  }

  static const message* find_message(const message_list& outermost, const std::vector<int>& path, bool counts_entries) {
    const message* at = nullptr;
    for (int left : path) {
      const message_list& list = at == nullptr ? outermost : at->nested_type();
      const auto found = std::find_if(list.begin(), list.end(), [&](const message& each) {
        return (counts_entries || !each.options().map_entry()) && left-- == 0;
      });
      if (found == list.end()) return nullptr;
      at = &*found;
    }
    return at;
  }

  static bool has_fields_of(const message& written, const google::protobuf::Descriptor& wanted) {
    return wanted.field_count() == std::count_if(written.field().begin(), written.field().end(), [&](const auto& each) {
             const auto* const own = wanted.FindFieldByNumber(each.number());
             return own != nullptr && own->name() == each.name();
           });
  }

  static constexpr std::size_t outcomes_max = 1000;
  std::mutex mutex_;
  std::map<std::pair<std::int32_t, std::vector<int>>, result<void>> outcomes_;
};

}  // namespace moldau::schema::detail

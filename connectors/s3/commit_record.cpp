#include "commit_record.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "common/topic_lookup.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/connector.hpp"
#include "object_listing.hpp"

namespace moldau::connectors::s3 {
namespace {

constexpr std::int64_t commit_record_version = 1;

std::optional<commit_record> parse_commit(std::string_view text) {
  const auto parsed = values::parse_json(text);
  if (!parsed || (*parsed)["version"].integer() != commit_record_version) return std::nullopt;
  const connect::value& all = *parsed;
  commit_record out{.generation = all["generation"].integer(),
                    .first_offset = all["first_offset"].integer(),
                    .last_offset = all["last_offset"].integer(),
                    .last_timestamp_ms = all["last_timestamp_ms"].integer(),
                    .topic_id = std::string(all["topic_id"].text()),
                    .first_time_ms = all["first_time_ms"].integer(),
                    .previous_key = std::string(all["previous_key"].text())};
  for (const connect::value& one : all["uploads"].items()) {
    finished_upload& upload = out.uploads.emplace_back(
        finished_upload{.upload = {std::string(one["key"].text()), std::string(one["upload_id"].text())},
                        .size_bytes = one["size_bytes"].integer(),
                        .first_offset = one["first_offset"].integer(),
                        .last_offset = one["last_offset"].integer(),
                        .record_count = one["record_count"].integer()});
    for (const connect::value& etag : one["parts"].items()) upload.part_etags.emplace_back(etag.text());
    if (upload.upload.key.empty() || upload.upload.id.empty() || upload.part_etags.empty()) return std::nullopt;
  }
  if (!out.uploads.empty() && (out.first_offset < 0 || out.last_offset < out.first_offset)) return std::nullopt;
  return out;
}

}  // namespace

std::string commit_record::to_json() const {
  using connect::value;
  std::vector<value> items;
  for (const finished_upload& one : uploads) {
    const std::vector<value> parts(one.part_etags.begin(), one.part_etags.end());
    items.push_back(value::map({{"key", one.upload.key},
                                {"upload_id", one.upload.id},
                                {"parts", value::array(parts)},
                                {"size_bytes", one.size_bytes},
                                {"first_offset", one.first_offset},
                                {"last_offset", one.last_offset},
                                {"record_count", one.record_count}}));
  }
  return values::to_json(value::map({{"version", commit_record_version},
                                     {"generation", generation},
                                     {"first_offset", first_offset},
                                     {"last_offset", last_offset},
                                     {"last_timestamp_ms", last_timestamp_ms},
                                     {"topic_id", topic_id},
                                     {"first_time_ms", first_time_ms},
                                     {"previous_key", previous_key},
                                     {"uploads", value::array(items)}}));
}

result<stored_commit> load_commit(object_store& store, const std::string& key) {
  auto stored = store.get(key);
  if (!stored && stored.error().code == errc::not_found) return stored_commit{};
  if (!stored) return std::unexpected(stored.error());
  auto record = parse_commit(stored->body);
  if (!record) {
    return connect::fatal("The commit record " + key +
                          " is damaged or from a newer version. If you delete it, the last objects may be repeated");
  }
  return stored_commit{*std::move(record), std::move(stored->etag)};
}

result<std::int64_t> find_free_generation(object_store& store, std::string_view own_prefix, const std::string& name,
                                          std::string_view topic_id) {
  const std::string folder(own_prefix.substr(0, own_prefix.rfind('/', own_prefix.size() - 2) + 1));
  const std::string suffix = "/" + name;
  std::int64_t out = 0;
  for (object_listing listing;;) {
    MOLDAU_TRY_ASSIGN(const object_page page, listing.next_page(store, folder, 1000));
    for (const listed_object& one : page.objects) {
      if (!one.key.ends_with(suffix)) continue;
      MOLDAU_TRY_ASSIGN(const stored_commit other, load_commit(store, one.key));
      out = std::max(out, other.record.generation + (are_different_topics(other.record.topic_id, topic_id) ? 1 : 0));
    }
    if (page.next_token.empty()) return out;
  }
}

result<std::int64_t> size_of_object(object_store& store, const std::string& key) {
  MOLDAU_TRY_ASSIGN(const auto first, find_first_object(store, key));
  return first && first->key == key ? first->size_bytes : -1;
}

result<bool> publish_upload(object_store& store, const finished_upload& one) {
  const auto completed = store.complete_upload(one.upload, one.part_etags);
  if (completed) return true;
  if (completed.error().code != errc::not_found) return std::unexpected(completed.error());
  MOLDAU_TRY_ASSIGN(const std::int64_t size_bytes, size_of_object(store, one.upload.key));
  return size_bytes == one.size_bytes;
}

}  // namespace moldau::connectors::s3

#include "moldau/schema/serde_registry.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>
#include <tuple>
#include <utility>

#include "core/schema/definitions.hpp"
#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::schema::detail {
namespace {

constexpr std::size_t cached_ids_max = 10'000;

std::string subject_of_topic(std::string_view topic, bool is_key) {
  return fmt::format("{}-{}", topic, is_key ? "key" : "value");
}

bool is_input_subject(const std::string& subject, const serde_context& place) {
  return place.is_source_serde || std::ranges::any_of(place.input_topics, [&](const std::string& topic) {
           return subject == subject_of_topic(topic, true) || subject == subject_of_topic(topic, false);
         });
}

result<std::int32_t> choose_id(const serde_options& options, const serde_context& place,
                               const serde_registry::publisher& publish) {
  const std::string& named = options.subject;
  if (named.empty() && place.topic.empty()) return fail(errc::invalid_argument, "a serde needs a subject to write");
  const bool is_input = is_input_subject(named, place);
  if (!named.empty() && (place.topic.empty() || (!place.is_internal && !is_input))) {
    return publish(named, options.auto_register);
  }
  // A schema that the named subject has keeps that id, which is part of stored keys. It needs no right to register.
  const result<std::int32_t> known = named.empty() ? fail(errc::not_found) : publish(named, false);
  if (!known && known.error().code == errc::network_exception) return known;
  if (known && !options.auto_register) return known;
  const std::string own = subject_of_topic(place.topic, place.is_key);
  const result<std::int32_t> published = publish(own, options.auto_register);
  // An output's subject may refuse the schema, to protect that topic's readers.
  const bool is_incompatible = !published && published.error().code == errc::invalid_argument;
  if (known && (place.is_internal || !is_incompatible)) return known;
  if (published) return published;
  // The program may be allowed to register only under the subject that it names.
  if (!named.empty() && !is_input && !is_incompatible) return publish(named, options.auto_register);
  return fail(published.error().code, fmt::format("subject {}: {}", own, published.error().message));
}

result<std::int32_t> fetch_id_of_guid(const registry_client& registry, bytes_view guid) {
  std::string text;
  for (std::size_t i = 0; i < guid.size(); ++i) {
    text += fmt::format("{}{:02x}", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", std::to_integer<int>(guid[i]));
  }
  const auto body = registry.request("GET", fmt::format("/schemas/guids/{}/ids", text));
  if (!body) return fail(body.error().code, fmt::format("schema GUID {}: {}", text, body.error().message));
  const connect::value ids = values::parse_json(*body).value_or(connect::value());
  for (const connect::value& each : ids.items()) {
    if (const auto id = read_count(each["id"]); id && each["context"].text() == ".") return *id;
  }
  return fail(errc::not_found, fmt::format("schema GUID {} has no id in the default context", text));
}

template <typename Key>
class id_cache {
 public:
  template <typename View, typename Fetch>
  result<std::int32_t> get(const View& key, const Fetch& fetch) {
    std::unique_lock held(mutex_);
    if (const auto found = ids_.find(key); found != ids_.end()) return found->second;
    held.unlock();
    MOLDAU_TRY_ASSIGN(const std::int32_t id, fetch());
    held.lock();
    if (ids_.size() >= cached_ids_max) ids_.clear();
    return ids_.emplace(Key(key), id).first->second;
  }

 private:
  std::mutex mutex_;
  std::map<Key, std::int32_t, std::less<>> ids_;
};

}  // namespace

struct serde_registry::impl {
  impl(registry_client registry, serde_options chosen) : client(std::move(registry)), options(std::move(chosen)) {}

  const registry_client client;
  const serde_options options;
  id_cache<std::tuple<std::string, bool>> by_topic;
  id_cache<std::string> by_guid;
};

serde_registry::serde_registry(registry_client client, serde_options options)
    : impl_(std::make_shared<impl>(std::move(client), std::move(options))) {}

const registry_client& serde_registry::client() const {
  return impl_->client;
}

result<std::int32_t> serde_registry::id_for(const serde_context& place, const publisher& publish) const {
  return impl_->by_topic.get(std::tuple(place.topic, place.is_key),
                             [&] { return choose_id(impl_->options, place, publish); });
}

result<bytes_view> serde_registry::with_id_prefix(bytes_view data, const serde_context& place,
                                                  std::string& room) const {
  constexpr std::size_t guid_bytes = 16;
  const std::string_view name = place.is_key ? "__key_schema_id" : "__value_schema_id";
  const auto header = std::ranges::find(place.headers.rbegin(), place.headers.rend(), name, &header_view::key);
  if (header == place.headers.rend()) return data;
  // A zero byte and an id, or a byte 1 and a GUID. The path of a Protobuf message follows.
  const bytes_view given = header->value.value_or(bytes_view());
  room.clear();
  if (given.size() > guid_bytes && given[0] == std::byte{1}) {
    const bytes_view guid = given.subspan(1, guid_bytes);
    MOLDAU_TRY_ASSIGN(const std::int32_t id,
                      impl_->by_guid.get(as_text(guid), [&] { return fetch_id_of_guid(client(), guid); }));
    append_schema_id(room, id);
    room += as_text(given.subspan(1 + guid_bytes));
  } else if (read_schema_id(given)) {
    room = as_text(given);
  } else {
    return fail(errc::malformed, fmt::format("the header {} holds neither a schema's id nor its GUID", name));
  }
  return as_bytes(room.append(as_text(data)));
}

result<std::string> serde_registry::protobuf_file(std::int32_t id) const {
  MOLDAU_TRY_ASSIGN(const std::string body,
                    client().request("GET", fmt::format("/schemas/ids/{}?format=serialized", id)));
  MOLDAU_TRY_ASSIGN(const definition schema, read_definition(values::parse_json(body).value_or(connect::value())));
  if (schema.type != format::protobuf) {
    return fail(errc::malformed, fmt::format("schema {} is {}, not PROTOBUF", id, name(schema.type)));
  }
  std::optional<std::string> file = values::from_base64(schema.text);
  if (!file) return fail(errc::invalid_argument, "the schema registry doesn't support format=serialized");
  return *std::move(file);
}

}  // namespace moldau::schema::detail

// An S3 bucket, through the connectors' client.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <thread>
#include <utility>

#include "common/s3/connection_config.hpp"
#include "common/s3/s3_client.hpp"
#include "stores.hpp"

namespace moldau::object_store {
namespace {

namespace s3 = connectors::s3;

constexpr int keys_per_page = 1000;
constexpr std::int64_t cancel_poll_ms = 50;

class bucket final : public client {
 public:
  bucket(options chosen, s3::s3_options connection, std::string prefix)
      : options_(std::move(chosen)),
        host_(make_host()),
        context_(host_),
        s3_(std::move(connection), &context_),
        prefix_(std::move(prefix)) {}

  result<response> send(const request& what) override {
    const s3::upload_handle upload{prefix_ + what.key, what.token};
    response out;
    switch (what.what) {
      case operation::put:
        MOLDAU_TRY(s3_.put(upload.key, as_text(what.body)));
        break;
      case operation::get:
        return get(what, upload.key);
      case operation::remove:
        MOLDAU_TRY(s3_.remove(upload.key));
        break;
      case operation::list: {
        MOLDAU_TRY_ASSIGN(const s3::object_page page, s3_.list(upload.key, what.token, keys_per_page));
        for (const s3::listed_object& one : page.objects) add_entry(out, upload.key, one.key, {});
        out.token = page.next_token;
        break;
      }
      case operation::begin_upload: {
        MOLDAU_TRY_ASSIGN(out.token, s3_.create_upload(upload.key));
        break;
      }
      case operation::upload_part: {
        MOLDAU_TRY_ASSIGN(out.token, s3_.upload_part(upload, what.position / part_bytes + 1, as_text(what.body)));
        break;
      }
      case operation::complete_upload:
        MOLDAU_TRY(s3_.complete_upload(upload, what.part_tags));
        break;
      case operation::abort_upload:
        MOLDAU_TRY(s3_.abort_upload(upload));
        break;
      case operation::list_uploads: {
        MOLDAU_TRY_ASSIGN(const auto uploads, s3_.list_uploads(upload.key));
        for (const s3::upload_handle& one : uploads) add_entry(out, upload.key, one.key, one.id);
        break;
      }
    }
    return out;
  }

 private:
  result<response> get(const request& what, const std::string& key) {
    if (what.size_bytes == 0) {
      MOLDAU_TRY_ASSIGN(const s3::small_object whole, s3_.get(key));
      return response{.body = shared_bytes::copy_of(as_bytes(whole.body))};
    }
    response out;
    if (!what.receive) out.body = shared_bytes::allocate(what.size_bytes);
    const auto copy = [&](std::uint64_t position, bytes_view piece) {
      std::memcpy(out.body.writable().data() + position, piece.data(), piece.size());
    };
    MOLDAU_TRY(s3_.read_range(key, what.position, what.size_bytes, what.receive ? what.receive : copy));
    return out;
  }

  /// Callers delete the listed keys, so one outside the prefix is never passed on.
  void add_entry(response& to, const std::string& asked, const std::string& key, const std::string& upload_id) const {
    if (key.starts_with(asked)) to.entries.push_back({key.substr(prefix_.size()), upload_id});
  }

  /// The S3 client logs, waits and learns of a stop through a Connect worker's table.
  connect::abi::host make_host() {
    connect::abi::host out{};
    out.self = &options_;
    out.log = [](void* self, std::int32_t, connect::abi::text line) {
      static_cast<options*>(self)->warn(std::string(line.data, line.size));
    };
    out.is_stopping = [](void* self) -> std::int32_t { return static_cast<options*>(self)->is_cancelled() ? 1 : 0; };
    out.wait = [](void* self, std::int64_t time_ms) -> std::int32_t {
      for (; time_ms > 0 && !static_cast<options*>(self)->is_cancelled(); time_ms -= cancel_poll_ms) {
        std::this_thread::sleep_for(std::chrono::milliseconds(std::min(time_ms, cancel_poll_ms)));
      }
      return time_ms <= 0 ? 1 : 0;
    };
    return out;
  }

  options options_;
  connect::abi::host host_;
  connect::worker_context context_;
  s3::s3_client s3_;
  std::string prefix_;
};

/// The variables of the AWS tools stand in for missing settings.
void add_from_environment(connect::properties& to, const char* key, std::initializer_list<const char*> variables) {
  for (const char* name : variables) {
    const char* text = std::getenv(name);
    if (text != nullptr && *text != '\0') to.emplace(key, text);
  }
}

}  // namespace

result<std::unique_ptr<client>> open_bucket(const options& chosen) {
  const std::string path = chosen.url.substr(std::string_view("s3://").size());
  const std::size_t slash = std::min(path.find('/'), path.size());
  connect::config_definition keys;
  s3::define_connection(keys);
  connect::properties given{{"s3.bucket.name", path.substr(0, slash)}};
  for (const auto& [name, text] : chosen.settings) {
    const bool is_known = std::ranges::count(keys, name, &connect::config_key::name) > 0;
    // A misspelled store.url would send a backup to Amazon. A broker's file may hold the keys of a Kafka plug-in.
    if (!is_known && chosen.settings_prefix.empty())
      return fail(errc::invalid_config, name + " isn't a setting of the store");
    if (!is_known || !given.emplace(name, text).second) chosen.warn(chosen.settings_prefix + name + " has no effect");
  }
  add_from_environment(given, "s3.region", {"AWS_REGION", "AWS_DEFAULT_REGION"});
  add_from_environment(given, "store.url", {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  given.emplace("s3.region", "us-east-1");
  given.emplace("folder", path.substr(std::min(slash + 1, path.size())));
  s3::mistakes wrong;
  for (const connect::config_value& one : connect::validate(keys, given)) {
    for (const std::string& message : one.errors) wrong.push_back({one.name, message});
  }
  s3::s3_options connection;
  std::string prefix;
  if (wrong.empty()) {
    const connect::settings with(keys, given);
    connection = s3::read_connection(with, wrong);
    prefix = s3::folder_prefix(with, "folder", "/", wrong);
  }
  if (wrong.empty()) return std::make_unique<bucket>(chosen, std::move(connection), std::move(prefix));
  const connect::config_mistake& first = wrong.front();
  if (first.name == "s3.bucket.name" || first.name == "folder") {
    return fail(errc::invalid_config, "the URL must be s3://bucket or s3://bucket/prefix, without '//', '.' or '..'");
  }
  return fail(errc::invalid_config,
              (first.message.starts_with(first.name) ? chosen.settings_prefix : "") + first.message);
}

}  // namespace moldau::object_store

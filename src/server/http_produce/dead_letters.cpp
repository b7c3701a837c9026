#include "server/http_produce/dead_letters.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "core/wire/protocol/create_topics_request.hpp"
#include "core/wire/protocol/create_topics_response.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/controller_call.hpp"
#include "server/broker/shard.hpp"

namespace moldau::http_produce {
namespace {

/// For a record's key and headers, which may come from the URL, and for the dead letter's own headers.
constexpr std::size_t letter_margin_bytes = std::size_t{128} << 10U;
constexpr std::int32_t letter_topic_timeout_ms = 10'000;

rt::task<result<void>> create_letter_topic(broker::control_plane& node, const std::string& topic,
                                           std::size_t record_bytes_max) {
  if (node.view().image->find_topic(topic) != nullptr) co_return result<void>();
  const auto config = node.view().config;
  const bool has_own_replicas =
      config->origin_of("default.replication.factor").source != config::config_source::default_value;
  const std::string bytes_max = std::to_string(record_bytes_max);
  wire::protocol::create_topics_request message;
  message.timeout_ms = letter_topic_timeout_ms;
  auto& wanted = message.topics.emplace_back();
  wanted.name = topic;
  // -1 asks for the controller's default.
  wanted.num_partitions = -1;
  wanted.replication_factor =
      static_cast<std::int16_t>(has_own_replicas ? config->int32("default.replication.factor") : -1);
  wanted.configs.push_back({.name = "cleanup.policy", .value = "delete"});
  wanted.configs.push_back({.name = "max.message.bytes", .value = bytes_max});
  const auto done = co_await broker::ask_controller(node.shard_of(0), message);
  if (!done) co_return fail(errc::timed_out, done.error().message);
  for (const auto& one : done->message.topics) {
    if (one.error_code == errc::none || one.error_code == errc::topic_already_exists) continue;
    co_return fail(one.error_code, std::string(one.error_message.value_or(name(one.error_code))));
  }
  co_return result<void>();
}

/// Takes the failed record's key and value.
record make_letter(record& failed, const std::string& topic) {
  record out{.key = std::move(failed.key), .value = std::move(failed.value), .headers = failed.headers};
  out.headers.emplace_back("__http.errors.topic", topic);
  out.headers.emplace_back("__http.errors.message", failed.failure->message);
  return out;
}

}  // namespace

rt::task<std::optional<refusal>> store_dead_letters(broker::control_plane& of, writer& with, const std::string& topic,
                                                    std::span<record> records, std::size_t request_bytes_max) {
  std::vector<record*> failed;
  for (record& one : records) {
    if (one.failure && !one.is_dead_letter) failed.push_back(&one);
  }
  if (failed.empty()) co_return std::nullopt;
  const std::string target = "http-dlq." + topic;
  const auto refuse_with = [&](bool may_pass_later, std::string_view why) {
    const refusal& first = *failed.front()->failure;
    return refusal{may_pass_later ? error_code::retriable : first.code,
                   fmt::format("{} It can't be stored in the topic {} either: {}", first.message, target, why)};
  };
  const auto created = co_await create_letter_topic(of, target, request_bytes_max + letter_margin_bytes);
  if (!created) {
    co_return refuse_with(created.error().retriable() || created.error().code == errc::timed_out,
                          created.error().message);
  }
  std::vector<record> letters;
  letters.reserve(failed.size());
  for (record* one : failed) letters.push_back(make_letter(*one, topic));
  co_await with.write(target, letters);
  for (const record& letter : letters) {
    if (letter.failure) co_return refuse_with(letter.failure->status() >= 500, letter.failure->message);
  }
  for (record* one : failed) {
    one->is_dead_letter = true;
    one->failure->message += fmt::format(" It is stored in the topic {}.", target);
  }
  co_return std::nullopt;
}

}  // namespace moldau::http_produce

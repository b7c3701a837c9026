#include "connect/preview.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "connect/converters/registry_converter.hpp"
#include "connect/plain_trace.hpp"
#include "connect/tasks/chain.hpp"
#include "connect/tasks/errors.hpp"
#include "connect/tasks/status.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/utf8.hpp"

namespace moldau::connect {
namespace {

constexpr std::int64_t preview_retry_ms = 200;

/// A worker that has no offsets and takes no requests.
abi::host preview_host(environment& env) {
  static constexpr auto of = [](void* self) -> environment& { return *static_cast<environment*>(self); };
  return {.self = &env,
          .log = [](void* self, std::int32_t how,
                    abi::text line) { of(self).say(static_cast<severity>(std::clamp(how, 0, 3)), detail::view(line)); },
          .is_stopping = [](void* self) -> std::int32_t { return of(self).wishes->is_stopping() ? 1 : 0; },
          .wait = [](void* self, std::int64_t time_ms) -> std::int32_t {
            return of(self).wishes->wait_ms(time_ms) ? 1 : 0;
          },
          .request_reconfiguration = [](void*) {},
          .fail = [](void* self, std::int32_t, abi::text why) { of(self).say(severity::error, detail::view(why)); },
          .stored_offset =
              [](void* self, const abi::value* query) {
                for (const std::string_view key : {note_query, warning_query}) {
                  const std::string_view text = value::borrowed(*query)[key].text();
                  if (!text.empty()) of(self).say(severity::warning, text);
                }
                return abi::value{};
              },
          .pause = [](void*, abi::text, std::int32_t) {},
          .resume = [](void*, abi::text, std::int32_t) {},
          .seek = [](void*, const abi::partition_offset*) {},
          .retry_after = [](void*, std::int64_t) {},
          .request_commit = [](void*) {},
          .report = [](void*, const abi::record*, std::int32_t, abi::text) { return abi::outcome{}; },
          .is_preview = [](void*) { return 1; }};
}

std::string preview_line(const record& one) {
  std::vector<value::entry> parts{{"topic", one.topic}, {"key", one.key}, {"value", one.value}};
  std::vector<value::entry> headers;
  for (const header& each : one.headers) headers.emplace_back(each.name, each.value);
  if (!headers.empty()) parts.emplace_back("headers", value::map(headers));
  return values::to_json(value::map(parts));
}

std::string stored_text(std::optional<bytes_view> bytes) {
  if (!bytes) return "(null)";
  const auto is_control = [](std::byte one) {
    return one < std::byte{' '} && one != std::byte{'\n'} && one != std::byte{'\t'};
  };
  if (is_utf8(as_text(*bytes)) && std::ranges::none_of(*bytes, is_control)) return std::string(as_text(*bytes));
  std::string out = "(hex) ";
  for (const std::byte one : *bytes) out += fmt::format("{:02x}", std::to_integer<unsigned>(one));
  return out;
}

class source_preview {
 public:
  source_preview(environment& env, std::size_t records_max, const preview_output& to)
      : env_(env), records_max_(records_max), to_(to), status_(env), errors_(env, status_) {}

  result<std::size_t> run() {
    MOLDAU_TRY(errors_.start());
    MOLDAU_TRY_ASSIGN(chain_, transform_chain::make(*env_.known, env_.config));
    chain_->defer_unmatched_fields();
    MOLDAU_TRY_ASSIGN(key_, make_converter(env_, "key.converter"));
    MOLDAU_TRY_ASSIGN(value_, make_converter(env_, "value.converter"));
    for (const named_converter* each : {&key_, &value_}) {
      if (auto* const registering = dynamic_cast<registry_converter*>(each->by.get())) registering->set_dry_run();
    }
    const abi::host host = preview_host(env_);
    const auto connector = env_.connector->make_connector();
    const auto task = env_.connector->make_task();
    if (!connector || !task) return fatal("the plug-in couldn't make a connector and a task");
    result<void> done = connector->start(env_.config, host);
    if (done) done = run_task(*connector, *task, host);
    connector->stop();
    chain_->report_unmatched_fields(status_);
    MOLDAU_TRY(done);
    return shown_;
  }

 private:
  result<void> run_task(loaded_connector& connector, loaded_task& task, const abi::host& host) {
    MOLDAU_TRY_ASSIGN(std::vector<properties> configs, connector.task_configs(1));
    if (configs.empty()) return fatal("the connector has found nothing to read");
    // As in a worker, the task's properties win over the connector's.
    configs.front().insert(env_.config.begin(), env_.config.end());
    result<void> done = task.start(configs.front(), host);
    if (done) done = poll(task);
    task.stop();
    return done;
  }

  result<void> poll(loaded_task& task) {
    result<void> last_poll;
    while (shown_ < records_max_ && !env_.wishes->is_stopping()) {
      std::vector<record> records;
      result<void> polled = task.poll(records);
      for (const record& one : records) {
        // A record without a topic only carries an offset.
        if (!one.topic.empty() && shown_ < records_max_) MOLDAU_TRY(show(one));
      }
      // A poll that was cut short says less than the one before it.
      if (env_.wishes->is_stopping() && !last_poll) break;
      last_poll = std::move(polled);
      if (!last_poll && !last_poll.error().retriable()) return last_poll;
      if (!last_poll) static_cast<void>(env_.wishes->wait_ms(preview_retry_ms));
    }
    return shown_ > 0 ? result<void>() : last_poll;
  }

  result<void> show(const record& made) {
    const detail::lent_record lent(made);
    const handled_record original{.made = &lent.raw()};
    MOLDAU_TRY_ASSIGN(const auto one, chain_->apply(made, errors_, original));
    if (!one) return {};
    MOLDAU_TRY_ASSIGN(const auto key, errors_.run(stage::key_converter, key_.class_name, original,
                                                  [&] { return key_.convert(one->topic, one->key_schema, one->key); }));
    MOLDAU_TRY_ASSIGN(const auto content, errors_.run(stage::value_converter, value_.class_name, original, [&] {
      return value_.convert(one->topic, one->value_schema, one->value);
    }));
    if (!key || !content) return {};
    value_.report_encoded_decimals(status_);
    if (topics_.insert(one->topic).second) {
      to_.remark(fmt::format("The first record of {} would be stored as:\n  key:   {}\n  value: {}", one->topic,
                             stored_text(*key), stored_text(*content)));
    }
    to_.show(preview_line(*one));
    ++shown_;
    return {};
  }

  environment& env_;
  std::size_t records_max_;
  const preview_output& to_;
  std::set<std::string> topics_;
  task_status status_;
  error_handler errors_;
  std::optional<transform_chain> chain_;
  named_converter key_;
  named_converter value_;
  std::size_t shown_ = 0;
};

}  // namespace

result<std::size_t> preview_source(environment& env, std::size_t records_max, const preview_output& to) {
  auto shown = source_preview(env, records_max, to).run();
  if (!shown) shown.error().message = plain_trace(shown.error().message);
  return shown;
}

}  // namespace moldau::connect

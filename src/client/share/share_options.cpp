#include "client/share/share_options.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <utility>

#include "client/property_reader.hpp"

namespace moldau::client {
namespace {

/// Consumer properties that a share consumer can't honour, each with the alternative.
constexpr std::pair<std::string_view, std::string_view> refused_share_properties[] = {
    {"auto.offset.reset", "set the group's share.auto.offset.reset"},
    {"isolation.level", "set the group's share.isolation.level"},
    {"session.timeout.ms", "set the group's share.session.timeout.ms"},
    {"heartbeat.interval.ms", "set the group's share.heartbeat.interval.ms"},
    {"enable.auto.commit", "use share.acknowledgement.mode"},
    {"group.instance.id", "share groups have no static members"},
    {"group.protocol", "share groups have one protocol"},
    {"group.remote.assignor", "the broker chooses the assignor"},
    {"partition.assignment.strategy", "the broker chooses the assignor"},
    {"interceptor.classes", "a share consumer has no interceptors"},
};

}  // namespace

result<share_consumer_options> share_consumer_options::from_properties(const properties& from) {
  property_reader in(from, client_kind::consumer);
  share_consumer_options out;
  out.client = in.common();
  in.take("group.id", out.group_id);
  in.take<bool>("share.acknowledgement.mode", out.explicit_acknowledgement, {{"implicit", false}, {"explicit", true}},
                property_reader::letters::any_case);
  in.take<bool>("share.acquire.mode", out.record_limit, {{"batch_optimized", false}, {"record_limit", true}},
                property_reader::letters::any_case);
  in.take("max.poll.records", out.poll_records_max, 1);
  in.take("max.poll.interval.ms", out.max_poll_interval_ms, 1, INT32_MAX);
  in.take("fetch.min.bytes", out.fetch_min_bytes, 0);
  in.take("fetch.max.wait.ms", out.fetch_max_wait_ms, 0);
  in.take("fetch.max.bytes", out.fetch_max_bytes, 1);
  in.take("check.crcs", out.check_crcs);
  in.take("client.rack", out.rack);
  in.take("allow.auto.create.topics", out.allow_auto_create_topics);
  for (const auto& [name, advice] : refused_share_properties) {
    if (in.find(name) != nullptr) in.wrong(name, fmt::format("can't be set for a share consumer: {}", advice));
  }
  MOLDAU_TRY(in.finish(out.client));
  return out;
}

result<void> check(const share_consumer_options& options) {
  std::vector<std::string> mistakes;
  const auto need = [&](bool holds, std::string_view otherwise) {
    if (!holds) mistakes.emplace_back(otherwise);
  };
  if (const auto common = check(options.client); !common) mistakes.push_back(common.error().message);
  need(!options.group_id.empty(), "group.id is missing");
  need(options.poll_records_max > 0, "max.poll.records must be at least 1");
  need(options.max_poll_interval_ms > 0, "max.poll.interval.ms must be at least 1");
  need(options.fetch_max_bytes > 0, "fetch.max.bytes must be at least 1");
  need(options.fetch_min_bytes >= 0 && options.fetch_max_wait_ms >= 0,
       "fetch.min.bytes and fetch.max.wait.ms can't be below 0");
  need(options.close_timeout_ms >= 0, "close_timeout_ms can't be below 0");
  if (mistakes.empty()) return {};
  return fail(errc::invalid_argument, fmt::format("{}", fmt::join(mistakes, "\n")));
}

}  // namespace moldau::client

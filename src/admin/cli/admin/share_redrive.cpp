// `moldau group redrive`: its options and its output.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/cli/admin/share_group.hpp"
#include "admin/cli/commands.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/operations/redrive.hpp"
#include "admin/operations/redrive_progress.hpp"

namespace moldau::cli {
namespace {

/// The queue's own limit decides about a job's size, up to this one.
constexpr std::string_view redrive_request_bytes = "33554432";

result<operations::redrive_clients> read_redrive_options(const context& in, const std::string& group) {
  MOLDAU_TRY_ASSIGN(client::properties given, in.client_properties());
  if (given.contains("group.id")) return fail(errc::invalid_argument, "-X group.id has no effect here");
  given["allow.auto.create.topics"] = "false";
  given.try_emplace("max.request.size", redrive_request_bytes);
  given.try_emplace("max.poll.records", "2000");
  operations::redrive_clients out;
  options_reader reader;
  // A dead letter names its job by offset, and an open transaction must not hide that job.
  reader.read(
      given, out.jobs,
      {{"auto.offset.reset", "none"}, {"enable.auto.commit", "false"}, {"isolation.level", "read_uncommitted"}});
  reader.read(given, out.letters,
              {{"group.id", std::string(operations::redrive_progress::group_prefix) + group},
               {"auto.offset.reset", "earliest"},
               {"enable.auto.commit", "false"}});
  reader.read(given, out.producer);
  MOLDAU_TRY(reader.finish());
  const std::int64_t timeout_ms = out.producer.client.api_timeout_ms;
  if (!given.contains("delivery.timeout.ms")) {
    out.producer.delivery_timeout_ms =
        std::max(timeout_ms, out.producer.client.request_timeout_ms + out.producer.linger_ms);
  }
  if (!given.contains("max.block.ms")) out.producer.max_block_ms = timeout_ms;
  out.letters.close_timeout_ms = out.jobs.close_timeout_ms = timeout_ms;
  // The finder often moves away from a partition's end, where a fetch would still be waiting.
  out.jobs.fetch_max_wait_ms = std::min(out.jobs.fetch_max_wait_ms, 50);
  return out;
}

void print_redrive(const context& in, const operations::redrive_outcome& done, const group_arguments& told) {
  json topics = json::array();
  const char* const sent = told.execute ? "SENT" : "WOULD SEND";
  const char* const discarded = told.execute ? "DISCARDED" : "WOULD DISCARD";
  table rows({"TOPIC", told.discard ? discarded : sent});
  for (const auto& [topic, count] : done.jobs_by_topic) {
    topics.push_back({{"topic", topic}, {"jobs", count}});
    rows.add({topic, std::to_string(count)});
  }
  if (in.output == output_form::json) {
    return print_json({{"topics", std::move(topics)}, {"skipped", done.skipped}, {"done", told.execute}});
  }
  fmt::print("{}", rows.to_text());
  if (done.skipped > 0) io::tell("each run tries the skipped letters again: --discard with --letter gives them up\n");
  if (!told.execute) io::tell("nothing was sent yet: add --execute to do it\n");
}

result<int> run_redrive(const context& in, const group_arguments& told) {
  const auto parse_time = [](std::string_view text) { return parse_timestamp(text.substr(text.starts_with('@'))); };
  MOLDAU_TRY_ASSIGN(const std::int64_t since_ms, told.since ? parse_time(*told.since) : INT64_MIN);
  MOLDAU_TRY_ASSIGN(const std::int64_t until_ms, told.until ? parse_time(*told.until) : INT64_MAX);
  MOLDAU_TRY_ASSIGN(auto choice, operations::letter_choice::from(told.letters, since_ms, until_ms));
  const operations::redrive_request request{.group = told.names.front(),
                                            .dead_letter_topic = told.dead_letter_topic,
                                            .choice = std::move(choice),
                                            .count = told.count,
                                            .again = told.again,
                                            .discard = told.discard,
                                            .execute = told.execute,
                                            .note = [](const std::string& text) { io::note(printable(text)); }};
  MOLDAU_TRY_ASSIGN(auto clients, read_redrive_options(in, request.group));
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(clients.jobs.client));
  MOLDAU_TRY(require_share_group(admin, request.group));
  MOLDAU_TRY_ASSIGN(const auto done, operations::redrive_dead_letters(admin, std::move(clients), request));
  print_redrive(in, done, told);
  if (!done.end) return fail(done.end.error().code, printable(done.end.error().message));
  return done.skipped == 0 ? exit_ok : exit_failed;
}

}  // namespace

int group_redrive(const context& in, const group_arguments& told) {
  const auto code = run_redrive(in, told);
  return code ? *code : report(in, code.error());
}

}  // namespace moldau::cli

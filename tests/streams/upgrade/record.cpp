// Records the folders closed/ and killed/ for upgrade_test.cpp. Build it against an installation of the release
// e22d06f:
//
//     g++ -I. tests/streams/upgrade/{record,scenario}.cpp $(pkg-config --cflags --libs moldau-streams
//     moldau-testing)
//     ./a.out tests/streams/upgrade
//
// Each folder gets the application's state folder, and topics.txt with its internal topics and committed offsets:
//
//     topic NAME START_OFFSET [SETTING VALUE]...
//     record TOPIC TIMESTAMP KEY VALUE [HEADER VALUE]...     bytes are "x" and hexadecimal digits, null is "-"
//     commit TOPIC OFFSET METADATA

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <optional>
#include <string>

#include "moldau/client/admin.hpp"
#include "moldau/testing/fake_broker.hpp"
#include "tests/streams/until_terminated.hpp"
#include "tests/streams/upgrade/scenario.hpp"

namespace {

namespace fs = std::filesystem;
using namespace moldau;
using namespace moldau::streams::upgrade;

std::string to_word(const std::optional<std::string>& bytes) {
  if (!bytes) return "-";
  std::string out = "x";
  for (const char each : *bytes) {
    out += "0123456789abcdef"[static_cast<unsigned char>(each) / 16];
    out += "0123456789abcdef"[static_cast<unsigned char>(each) % 16];
  }
  return out;
}

void write_topics(const testing::fake_broker& cluster, client::admin& admin, const fs::path& file) {
  std::ofstream out(file);
  const auto topics = admin.list_topics().get().value();
  for (const client::listed_topic& topic : topics) {
    if (!topic.name.starts_with(application_id)) continue;
    const topic_partition partition{topic.name, partition_id(0)};
    out << "topic " << topic.name << ' ' << cluster.start_offset(partition).value();
    const auto configs = admin.describe_configs({{.name = topic.name}}).get().value();
    for (const client::config_entry& each : configs.begin()->second.value()) {
      if (each.source == client::config_source::topic) out << ' ' << each.name << ' ' << each.value.value();
    }
    out << '\n';
    for (const testing::fake_record& each : cluster.records(partition)) {
      out << "record " << topic.name << ' ' << each.timestamp_ms << ' ' << to_word(each.key) << ' '
          << to_word(each.value);
      for (const auto& [name, value] : each.headers) out << ' ' << name << ' ' << to_word(value);
      out << '\n';
    }
  }
  const auto commits = admin.group_offsets(application_id).get().value();
  for (const auto& [partition, position] : commits) {
    out << "commit " << partition.topic << ' ' << position.offset.value() << ' ' << position.metadata << '\n';
  }
}

/// Without RocksDB's notes for people, which it never reads.
void copy_state(const fs::path& from, const fs::path& to) {
  for (const fs::directory_entry& each : fs::recursive_directory_iterator(from)) {
    const std::string name = each.path().filename();
    if (each.is_directory() || name.starts_with("LOG") || name.starts_with("OPTIONS")) continue;
    const fs::path copy = to / fs::relative(each.path(), from);
    fs::create_directories(copy.parent_path());
    fs::copy_file(each.path(), copy);
  }
}

/// Runs the application in a process of its own, and sends the signal a second after it has committed all input.
void run_until_committed(const testing::fake_broker& cluster, std::string program, std::string state, int signal) {
  std::string bootstrap = cluster.bootstrap_servers().front();
  const std::array<char*, 4> arguments{program.data(), bootstrap.data(), state.data(), nullptr};
  pid_t process = 0;
  if (posix_spawn(&process, program.c_str(), nullptr, nullptr, arguments.data(), environ) != 0) std::abort();
  const timespec second{.tv_sec = 1, .tv_nsec = 0};
  sigset_t none;
  sigemptyset(&none);
  for (bool is_done = false; !is_done; sigtimedwait(&none, nullptr, &second)) {
    const auto commits = cluster.committed(application_id);
    // Two inputs and two repartition topics.
    is_done = commits.size() == 4 && std::ranges::all_of(commits, [&](const auto& each) {
                return each.second == cluster.end_offset(each.first);
              });
  }
  kill(process, signal);
  waitpid(process, nullptr, 0);
}

void record_all(const std::string& program, const fs::path& into) {
  auto cluster = testing::fake_broker::start().value();
  for (const auto& names : {input_topics(), output_topics()}) {
    for (const std::string& name : names) cluster.create_topic({.name = name}).value();
  }
  auto admin = client::admin::make({.bootstrap_servers = cluster.bootstrap_servers()}).value();
  const fs::path state = fs::temp_directory_path() / ("moldau-record-" + std::to_string(getpid()));
  std::size_t next = 0;
  for (const int signal : {SIGTERM, SIGKILL}) {
    for (; next < (signal == SIGTERM ? records_until_close : records_until_kill); ++next) {
      const input_record in = input_at(next);
      cluster.append({in.topic, partition_id(0)}, {.timestamp_ms = in.timestamp_ms, .key = in.key, .value = in.value})
          .value();
    }
    run_until_committed(cluster, program, state, signal);
    const fs::path folder = into / (signal == SIGTERM ? "closed" : "killed");
    fs::remove_all(folder);
    copy_state(state, folder);
    write_topics(cluster, admin, folder / "topics.txt");
  }
  fs::remove_all(state);
}

}  // namespace

int main(int argc, char** argv) {
  if (argc == 3) {
    return run_until_terminated(make_topology(), {.application_id = application_id,
                                                  .bootstrap_servers = {argv[1]},
                                                  .state_dir = argv[2],
                                                  .commit_interval_ms = 100});
  }
  if (argc != 2) return 2;
  record_all(argv[0], argv[1]);
}

#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cdc/postgres/postgres_offset.hpp"
#include "cdc/postgres/postgres_session.hpp"
#include "cdc/postgres/postgres_source.hpp"
#include "common/tests/server_process.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/test_worker.hpp"

/// The task against a real PostgreSQL, without a worker. tests/connect/cdc compares its records with Debezium's.
namespace moldau::connectors::cdc {

using testing::Contains;
using testing::ElementsAre;
using testing::HasSubstr;

class logical_server {
 public:
  logical_server() {
    const std::string programs = "/usr/lib/postgresql/15/bin/";
    const std::string data = (folder_.path() / "data").string();
    const passwd* const owner = getpwnam("postgres");
    if (geteuid() == 0 && (owner == nullptr || chown(folder_.path().c_str(), owner->pw_uid, owner->pw_gid) != 0)) {
      throw std::runtime_error("The user postgres is missing: install the server's package");
    }
    test_support::run_to_end("postgres", {programs + "initdb", "-D", data, "-U", "ada", "-A", "trust", "--no-sync",
                                          "--no-locale", "-E", "UTF8"});
    process_.emplace("postgres",
                     std::vector<std::string>{programs + "postgres", "-D", data, "-h", "127.0.0.1", "-p", port, "-k",
                                              folder_.path().string(), "-F", "--shared_buffers=16MB",
                                              "--wal_level=logical", "--max_replication_slots=99", "--autovacuum=off"},
                     "ready to accept connections", SIGINT);
    process_->wait_until_ready();
  }

  std::string port = test_support::free_port();
  int database_count = 0;

 private:
  test_support::temporary_folder folder_;
  std::optional<test_support::server_process> process_;
};

template <typename T>
T or_throw(result<T> made) {
  if (!made) throw std::runtime_error(made.error().message);
  return *std::move(made);
}

class PostgresCapture : public testing::Test {
 protected:
  void SetUp() override {
    static logical_server server;
    name_ = "test" + std::to_string(++server.database_count);
    port_ = server.port;
    or_throw(connect_to("postgres")->query("CREATE DATABASE " + name_));
    admin_ = connect_to(name_);
    run("CREATE TABLE marker (id serial PRIMARY KEY)");
  }

  std::unique_ptr<postgres_session> connect_to(const std::string& database) {
    const sql::access to{
        .url = {.kind = sql::database_kind::postgres, .hosts = {{"127.0.0.1", std::stoi(port_)}}, .database = database},
        .user = "ada"};
    return or_throw(postgres_session::open(to, false, {no_options_, context_, no_schema_}));
  }
  std::string run(const std::string& statement) { return or_throw(admin_->query_text(statement)); }

  settings settings_with(connect::properties more) const {
    more.insert({{"database.hostname", "127.0.0.1"},
                 {"database.port", port_},
                 {"database.user", "ada"},
                 {"database.dbname", name_},
                 {"slot.name", name_},
                 {"topic.prefix", "p"}});
    // Debezium's defaults, so that the records are those of the log alone.
    more.insert({{"publication.autocreate.mode", "all_tables"},
                 {"missing.identity.handling.mode", "publish"},
                 {"migration.handling.mode", "warn"},
                 {"skipped.operations", "t"},
                 {"varbit.handling.mode", "bits"},
                 {"moldau.typed.values", "false"}});
    return {postgres_source::definition(), more};
  }
  /// Starts a new task, which continues from `offset`.
  void start(connect::properties more = {}, const value& offset = {}) {
    if (task_) task_->stop();
    worker_.store(value::map({{"server", "p"}}), offset);
    task_ = std::make_unique<postgres_source>();
    const auto started = task_->start(settings_with(std::move(more)), context_);
    if (!started) throw std::runtime_error(started.error().message);
  }
  /// Polls until `is_last` holds for a record. Returns the records before it, without checkpoints.
  std::vector<record> poll_until(const std::function<bool(const record&)>& is_last) {
    std::vector<record> out;
    for (const steady_time deadline = steady_now() + std::chrono::minutes(2); steady_now() < deadline;) {
      auto polled = task_->poll();
      // The slot of the task before may still be in use.
      if (!polled && polled.error().retriable()) continue;
      for (record& one : or_throw(std::move(polled))) {
        if (!one.source_offset.is_null()) last_offset_ = one.source_offset;
        if (is_last(one)) return out;
        if (!one.topic.empty()) out.push_back(std::move(one));
      }
    }
    throw std::runtime_error("The last record hasn't come");
  }
  std::vector<record> snapshot() {
    return poll_until([](const record& one) { return one.topic.empty() && !is_inside_snapshot(one.source_offset); });
  }
  std::vector<record> read_to_marker(const std::string& id) {
    return poll_until([&](const record& one) {
      return one.topic == "p.public.marker" && std::to_string(one.key["id"].integer()) == id;
    });
  }
  std::vector<record> changes() { return read_to_marker(run("INSERT INTO marker DEFAULT VALUES RETURNING id")); }
  std::string failure() {
    try {
      changes();
    } catch (const std::runtime_error& why) {
      return why.what();
    }
    return "no failure";
  }

  /// One line for each record: the table, the operation and the row.
  static std::vector<std::string> shown(const std::vector<record>& records) {
    std::vector<std::string> out;
    for (const record& one : records) {
      const value& row = one.value["after"].is_null() ? one.key : one.value["after"];
      const std::string what = one.value.is_null() ? "tombstone" : std::string(one.value["op"].text());
      out.push_back(one.topic.substr(one.topic.rfind('.') + 1) + " " + what + std::string(one.value["status"].text()) +
                    " " + values::to_json(row));
    }
    return out;
  }

  connect::test_worker worker_;
  connect::source_context context_{worker_.host()};
  capture_options no_options_;
  schema no_schema_;
  std::string name_;
  std::string port_;
  std::unique_ptr<postgres_session> admin_;
  std::unique_ptr<postgres_source> task_;
  value last_offset_;
};

inline void set_standbys(postgres_session& in, const std::string& names) {
  or_throw(in.query("ALTER SYSTEM SET synchronous_standby_names = '" + names + "'"));
  or_throw(in.query("SELECT pg_reload_conf()"));
}

inline bool await(postgres_session& in, const std::string& condition) {
  const steady_time deadline = steady_now() + std::chrono::minutes(1);
  while (or_throw(in.query_text("SELECT " + condition + " FROM pg_sleep(0.005)")) != "t") {
    if (steady_now() > deadline) return false;
  }
  return true;
}

class IncrementalSnapshot : public PostgresCapture {
 protected:
  /// Starts the stream without the tables' rows.
  void start_streaming(connect::properties more = {}) {
    run("CREATE TABLE signals (id text PRIMARY KEY, type text, data text)");
    config_ = std::move(more);
    config_.insert({{"signal.data.collection", "public.signals"},
                    {"table.include.list", "public.t.*,public.marker"},
                    {"publication.autocreate.mode", "filtered"},
                    {"snapshot.mode", "no_data"},
                    {"tombstones.on.delete", "false"},
                    {"incremental.snapshot.chunk.size", "2"}});
    start(config_);
    snapshot();
  }
  void signal(const std::string& type, const std::string& data = "") {
    run("INSERT INTO signals VALUES (gen_random_uuid(), '" + type + "', " + postgres_literal(data) + ")");
  }
  /// The records of the tables t*, up to a new marker and to the end of the incremental snapshots.
  std::vector<record> finish() {
    const std::string marker = run("INSERT INTO marker DEFAULT VALUES RETURNING id");
    bool has_marker = false;
    std::vector<record> out;
    poll_until([&](const record& one) {
      if (one.topic.starts_with("p.public.t")) out.push_back(one);
      has_marker = has_marker || (one.topic == "p.public.marker" && std::to_string(one.key["id"].integer()) == marker);
      const value& offset = one.source_offset;
      return has_marker && !offset.is_null() && offset["moldau_signals"].is_null() &&
             (offset["incremental_snapshot_collections"].is_null() || offset["moldau_snapshot_paused"].boolean());
    });
    return out;
  }
  std::vector<std::string> execute(const std::string& data) {
    signal("execute-snapshot", data);
    return shown(finish());
  }

  connect::properties config_;
};

}  // namespace moldau::connectors::cdc

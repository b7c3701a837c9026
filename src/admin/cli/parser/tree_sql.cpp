#include <CLI/CLI.hpp>

#include "admin/cli/parser/worker_options.hpp"
#include "admin/cli/sql/sql_command.hpp"

namespace moldau::cli {

void add_sql_options(CLI::App& command, sql_arguments& arguments) {
  CLI::Option* const statement = command.add_option("statement", arguments.statement,
                                                    "SQL in DuckDB's dialect; by default standard input, or a shell");
  command.add_option("-f,--file", arguments.file, "Read the statements from this file")->excludes(statement);
  CLI::Option* const output =
      command.add_option("--output", arguments.output, "Output format; json is one object a line")
          ->check(CLI::IsMember({"table", "json", "csv", "parquet"}));
  CLI::Option* const into =
      command.add_option("--into", arguments.into, "Write the result to this topic; a column _key is the key")
          ->excludes(output);
  command
      .add_option("--partitioner", arguments.partitioner,
                  "How --into places new keys: as Java, librdkafka (consistent_random) or Sarama (fnv1a_random) does")
      ->check(CLI::IsMember(
          {"java", "murmur2", "murmur2_random", "consistent", "consistent_random", "fnv1a", "fnv1a_random"}))
      ->needs(into);
  command
      .add_option("--key-type", arguments.key_type,
                  "How keys are written, such as string, bytes, int32, int64, double, windowed or session")
      ->capture_default_str();
  command.add_option("--value-type", arguments.value_type, "How values are written, with the same names")
      ->capture_default_str();
  command.add_flag("--sample-all", arguments.samples_all, "Infer the columns from all records instead of a sample");
  command.add_flag("--skip-bad-records", arguments.skips_bad_records,
                   "Skip and count the records that don't fit the columns");
  command.add_flag("--follow", arguments.follows, "Keep the result up to date: a live table, or its changes in a pipe")
      ->excludes("--into");
  add_worker_options(command, arguments.connect);
  command.footer(
      "Every topic is a table. latest('topic') has each key's last row, and tail('topic', 10) each partition's last "
      "records.\n" +
      command.get_footer());
}

}  // namespace moldau::cli

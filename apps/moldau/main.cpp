#include <cstdint>
#include <random>
#include <span>

#include "admin/cli/run.hpp"
#include "admin/console/query_process.hpp"
#include "admin/kafka_tools/run.hpp"
#include "archive_environment.hpp"
#include "connect.hpp"
#include "core/real_world/posix_file_system.hpp"
#include "decompression.hpp"
#include "demo.hpp"
#include "image_start.hpp"
#include "process.hpp"
#include "up.hpp"
#include "version.hpp"

int main(int argc, char** argv) {
  moldau::app::set_archive_environment();
  moldau::app::prepare_process();
  moldau::app::limit_decompression();
  if (argc == 2 && argv[1] == moldau::console::query_process_argument) return moldau::console::answer_query();
  moldau::real_world::posix_file_system files;
  const auto random = [] {
    std::random_device device;
    return std::uniform_int_distribution<std::uint64_t>()(device);
  };
  if (argc > 1) {
    const std::span<const char* const> words(argv + 1, argv + argc);
    if (const auto code = moldau::kafka_tools::run(words, {files, random, moldau::app::version()})) return *code;
  }
  const moldau::cli::hooks given{
      .start = &moldau::app::start_or_run_image_script,
      .connect =
          [](const moldau::cli::connect_arguments& told) {
            return told.check ? moldau::app::check_connector(told) : moldau::app::connect(told);
          },
      .files = &files,
      .demo = [](const moldau::cli::demo_arguments& told) { return moldau::app::demo(told); },
      .up = &moldau::app::up,
      .version = moldau::app::version()};
  return moldau::cli::run(argc, argv, given);
}

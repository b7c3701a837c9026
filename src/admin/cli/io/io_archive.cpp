#include "admin/cli/io/io_archive.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>
#include <zlib.h>

#include <cerrno>
#include <cstring>

#include "admin/cli/io/io.hpp"
#include "core/base/assert.hpp"

namespace moldau::cli::io {
namespace {

constexpr std::size_t tar_block_bytes = 512;

/// The ustar header of a regular file.
std::string make_tar_header(const std::string& name, std::size_t size_bytes) {
  MOLDAU_ASSERT(name.size() < 100);
  std::string out(tar_block_bytes, '\0');
  const auto put = [&](std::size_t offset, const std::string& field) { out.replace(offset, field.size(), field); };
  constexpr std::size_t checksum_offset = 148;
  put(0, name);
  // Mode, owner, group, size, time, a blank checksum, and the type.
  put(100, fmt::format("{:07o} {:07o} {:07o} {:011o} {:011o} {:8}0", 0600, 0, 0, size_bytes, wall_ms() / 1000, ""));
  put(257, "ustar");
  put(263, "00");
  unsigned checksum = 0;
  for (const unsigned char byte : out) checksum += byte;
  put(checksum_offset, fmt::format("{:06o}", checksum) + '\0');
  return out;
}

}  // namespace

result<void> write_archive(const std::string& path, const std::map<std::string, std::string>& files) {
  const auto failure = [&] { return fail(errc::io_error, fmt::format("{}: {}", path, std::strerror(errno))); };
  const int descriptor = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (descriptor < 0) return failure();
  gzFile archive = gzdopen(descriptor, "wb");
  bool is_written = archive != nullptr;
  const auto append = [&](const std::string& bytes) {
    is_written = is_written && gzfwrite(bytes.data(), 1, bytes.size(), archive) == bytes.size();
  };
  for (const auto& [name, content] : files) {
    append(make_tar_header(name, content.size()));
    append(content);
    append(std::string((tar_block_bytes - (content.size() % tar_block_bytes)) % tar_block_bytes, '\0'));
  }
  append(std::string(2 * tar_block_bytes, '\0'));
  if (gzclose(archive) == Z_OK && is_written) return {};
  auto failed = failure();
  ::unlink(path.c_str());
  return failed;
}

}  // namespace moldau::cli::io

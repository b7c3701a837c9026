#include "file_store.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <random>
#include <system_error>
#include <utility>

#include "common/s3/connection_config.hpp"

namespace moldau::connectors::iceberg {
namespace {

/// Iceberg's names, and those of the S3 client.
constexpr std::pair<std::string_view, std::string_view> s3_property_names[] = {
    {"s3.endpoint", "store.url"},
    {"s3.path-style-access", "s3.path.style.access.enabled"},
    {"s3.region", "s3.region"},
    {"client.region", "s3.region"},
    {"s3.access-key-id", "aws.access.key.id"},
    {"s3.secret-access-key", "aws.secret.access.key"},
    {"s3.session-token", "aws.session.token"},
    {"client.credentials-provider", "s3.credentials.provider.class"},
    {"client.assume-role.arn", "s3.credentials.provider.sts.role.arn"},
    {"client.assume-role.region", "s3.credentials.provider.sts.region"},
    {"client.assume-role.external-id", "s3.credentials.provider.sts.role.external.id"},
    {"client.assume-role.session-name", "s3.credentials.provider.sts.role.session.name"},
    {"client.assume-role.timeout-sec", "s3.credentials.provider.sts.role.session.duration"}};
/// Credentials from the catalog change, and each set has a client of its own.
constexpr std::size_t s3_clients_max = 8;

result<s3::s3_options> read_s3_options(const connect::properties& given, const std::string& bucket) {
  const connect::settings with({}, given);
  if (with.flag("s3.remote-signing-enabled") && with.text("s3.access-key-id").empty()) {
    return fatal(
        "Remote signing of S3 requests isn't supported: let the catalog vend credentials, or set s3.access-key-id");
  }
  const std::string region = s3::process_variable("AWS_REGION");
  connect::properties own = {{"s3.bucket.name", bucket},
                             {"s3.region", region.empty() ? "us-east-1" : region},
                             {"s3.path.style.access.enabled", "false"}};
  for (const auto& [name, own_name] : s3_property_names) {
    if (!with.text(name).empty()) own[std::string(own_name)] = with.text(name);
  }
  const std::string encryption = s3::lower_case(std::string(with.text("s3.sse.type")));
  if (encryption == "s3" || encryption == "kms") own["s3.ssea.name"] = encryption == "s3" ? "AES256" : "aws:kms";
  if (encryption == "kms") own["s3.sse.kms.key.id"] = with.text("s3.sse.key");
  if (encryption == "custom" && !with.text("s3.sse.key").empty()) {
    own["s3.sse.customer.key"] = with.text("s3.sse.key");
  } else if (!encryption.empty() && encryption != "none" && !own.contains("s3.ssea.name")) {
    return fatal("s3.sse.type must be none, s3, kms, or custom with s3.sse.key");
  }
  connect::config_definition keys;
  s3::define_connection(keys);
  s3::mistakes found;
  s3::s3_options out = s3::read_connection({keys, own}, found);
  if (found.empty()) return out;
  std::string message = found.front().message;
  for (const auto& [name, own_name] : s3_property_names) {
    if (const std::size_t at = message.find(own_name); at != std::string::npos)
      message.replace(at, own_name.size(), name);
  }
  return fatal(message);
}

std::unexpected<error> file_error(const char* action, const std::string& path, int number = errno) {
  const std::string message =
      std::string("Can't ") + action + " " + path + ": " + std::generic_category().message(number);
  if (number == ENOENT) return fail(errc::not_found, message);
  return number == ENOSPC || number == EDQUOT || number == EMFILE ? connect::retriable(message) : fatal(message);
}

class file_descriptor {
 public:
  file_descriptor(const std::string& path, int flags) : number_(::open(path.c_str(), flags | O_CLOEXEC, 0666)) {}
  file_descriptor(const file_descriptor&) = delete;
  file_descriptor& operator=(const file_descriptor&) = delete;
  ~file_descriptor() {
    if (number_ >= 0) ::close(number_);
  }
  [[nodiscard]] int get() const { return number_; }

 private:
  int number_;
};

result<void> sync_folder(const std::filesystem::path& folder) {
  const file_descriptor opened(folder, O_RDONLY | O_DIRECTORY);
  if (opened.get() < 0 || ::fsync(opened.get()) != 0) return file_error("sync", folder);
  return {};
}

result<void> make_folder(const std::filesystem::path& folder) {
  std::error_code ignored;
  if (std::filesystem::is_directory(folder, ignored)) return {};
  MOLDAU_TRY(make_folder(folder.parent_path()));
  if (::mkdir(folder.c_str(), 0777) != 0 && errno != EEXIST) return file_error("create", folder);
  return sync_folder(folder.parent_path());
}

result<void> write_local_file(const std::filesystem::path& path, std::string_view bytes) {
  MOLDAU_TRY(make_folder(path.parent_path()));
  const file_descriptor file(path, O_WRONLY | O_CREAT | O_EXCL);
  if (file.get() < 0) return file_error("create", path);
  while (!bytes.empty()) {
    const ssize_t written = ::write(file.get(), bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) break;
    bytes.remove_prefix(static_cast<std::size_t>(std::max<ssize_t>(written, 0)));
  }
  if (bytes.empty() && ::fsync(file.get()) == 0) return sync_folder(path.parent_path());
  const int number = errno;
  ::unlink(path.c_str());
  return file_error("write", path, number);
}

result<std::string> read_local_file(const std::string& path) {
  const file_descriptor file(path, O_RDONLY);
  if (file.get() < 0) return file_error("open", path);
  std::string out;
  std::string piece(64U << 10U, '\0');
  while (true) {
    const ssize_t size = ::read(file.get(), piece.data(), piece.size());
    if (size == 0) return out;
    if (size < 0 && errno != EINTR) return file_error("read", path);
    out.append(piece, 0, static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  }
}

class real_file_store final : public file_store {
 public:
  explicit real_file_store(const connect::worker_context* context) : context_(context) {}

  result<void> write(const storage_access& access, const std::string& location, std::string_view bytes) override {
    MOLDAU_TRY_ASSIGN(const place at, find(access, location));
    return at.bucket == nullptr ? write_local_file(at.path, bytes) : at.bucket->put(at.path, bytes);
  }

  result<std::string> read(const storage_access& access, const std::string& location) override {
    MOLDAU_TRY_ASSIGN(const place at, find(access, location));
    if (at.bucket == nullptr) return read_local_file(at.path);
    MOLDAU_TRY_ASSIGN(s3::small_object object, at.bucket->get(at.path));
    return std::move(object.body);
  }

 private:
  struct place {
    /// Null for a local file.
    s3::s3_client* bucket;
    std::string path;
  };

  result<place> find(const storage_access& access, const std::string& location) {
    if (location.starts_with('/')) return place{nullptr, location};
    if (location.starts_with("file:///") || (location.starts_with("file:/") && !location.starts_with("file://"))) {
      return place{nullptr, location.substr(location.find_first_not_of('/', 5) - 1)};
    }
    const std::size_t colon = location.find("://");
    const std::string scheme = location.substr(0, colon);
    const std::size_t slash = location.find('/', colon + 3);
    if ((scheme != "s3" && scheme != "s3a" && scheme != "s3n") || slash == std::string::npos) {
      return fatal("The location " + location + " is neither in S3 nor an absolute local path");
    }
    std::pair key(location.substr(colon + 3, slash - colon - 3), access.common);
    // Longer prefixes of one location sort later.
    const connect::properties* vended = nullptr;
    for (const auto& [prefix, properties] : access.by_prefix)
      vended = location.starts_with(prefix) ? &properties : vended;
    if (vended != nullptr) {
      for (const auto& [name, text] : *vended) key.second[name] = text;
    }
    auto found = clients_.find(key);
    if (found == clients_.end()) {
      MOLDAU_TRY_ASSIGN(s3::s3_options options, read_s3_options(key.second, key.first));
      if (clients_.size() >= s3_clients_max) clients_.clear();
      found = clients_.try_emplace(std::move(key), std::move(options), context_).first;
    }
    return place{&found->second, location.substr(slash + 1)};
  }

  const connect::worker_context* context_;
  /// By bucket and properties.
  std::map<std::pair<std::string, connect::properties>, s3::s3_client> clients_;
};

}  // namespace

std::unique_ptr<file_store> make_file_store(const connect::worker_context* context) {
  return std::make_unique<real_file_store>(context);
}

bool is_storage_property(std::string_view name) {
  return name == "s3.sse.type" || name == "s3.sse.key" || name == "s3.remote-signing-enabled" ||
         std::ranges::any_of(s3_property_names, [&](const auto& one) { return one.first == name; });
}

result<void> check_storage_properties(const connect::properties& given) {
  MOLDAU_TRY(read_s3_options(given, "bucket"));
  return {};
}

std::int64_t unique_number() {
  static thread_local std::random_device random("/dev/urandom");
  return std::uniform_int_distribution<std::int64_t>(1)(random);
}

std::string unique_name() {
  std::string out;
  while (out.size() < 32) {
    auto bits = static_cast<std::uint64_t>(unique_number());
    for (int i = 0; i < 8; ++i, bits >>= 4U) out += "0123456789abcdef"[bits & 15U];
  }
  return out;
}

}  // namespace moldau::connectors::iceberg

// A folder as an object store. An object appears under its name only when it is complete and synced.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <random>
#include <system_error>
#include <utility>

#include "stores.hpp"

namespace moldau::object_store {
namespace {

namespace fs = std::filesystem;

/// Objects hold records, so users outside the owner's group get no rights.
constexpr mode_t object_file_mode = 0660;
constexpr mode_t object_folder_mode = 0770;
/// Another thread may remove an empty folder just before a file is created in it.
constexpr int create_attempts = 5;
/// Small enough to stay in the processor's cache.
constexpr std::uint64_t read_piece_bytes = 256U << 10U;

std::unexpected<error> file_error(const std::string& action, const fs::path& path, int number = errno) {
  return fail(number == ENOENT ? errc::not_found : errc::io_error,
              "can't " + action + " " + path.string() + ": " + std::generic_category().message(number));
}

class descriptor {
 public:
  descriptor(const fs::path& path, int flags) : number_(::open(path.c_str(), flags | O_CLOEXEC, object_file_mode)) {}
  descriptor(const descriptor&) = delete;
  descriptor& operator=(const descriptor&) = delete;
  ~descriptor() {
    if (number_ >= 0) ::close(number_);
  }
  [[nodiscard]] int get() const { return number_; }

 private:
  int number_;
};

result<void> sync_path(const fs::path& path) {
  const descriptor file(path, O_RDONLY);
  if (file.get() < 0 || ::fsync(file.get()) != 0) return file_error("sync", path);
  return {};
}

class folder final : public client {
 public:
  folder(fs::path root, bool creates) : root_(std::move(root)), creates_(creates) {}

  result<response> send(const request& what) override {
    std::error_code failed;
    if (creates_ && what.what == operation::put && fs::create_directories(root_, failed))
      fs::permissions(root_, fs::perms::others_all, fs::perm_options::remove, failed);
    if (!fs::is_directory(root_, failed)) {
      if (creates_ && what.what == operation::list) return response{};
      return fail(errc::io_error, "the folder " + root_.string() + " doesn't exist, or can't be read");
    }
    const fs::path path = root_ / what.key;
    response out;
    switch (what.what) {
      case operation::put: {
        MOLDAU_TRY_ASSIGN(const std::string id, begin_upload(path));
        auto done = write_part(partial(path, id), 0, what.body);
        if (done) done = complete_upload(path, id);
        if (!done) ::unlink(partial(path, id).c_str());
        MOLDAU_TRY(done);
        break;
      }
      case operation::get:
        return read_object(path, what);
      case operation::remove:
        MOLDAU_TRY(remove_object(path));
        break;
      case operation::list:
        return list_objects(path);
      case operation::begin_upload: {
        MOLDAU_TRY_ASSIGN(out.token, begin_upload(path));
        break;
      }
      case operation::upload_part:
        MOLDAU_TRY(write_part(partial(path, what.token), what.position, what.body));
        break;
      case operation::complete_upload:
        MOLDAU_TRY(complete_upload(path, what.token));
        break;
      case operation::abort_upload:
        MOLDAU_TRY(remove_object(partial(path, what.token)));
        break;
      case operation::list_uploads:
        // `list` shows unfinished uploads here. But a kill can also leave an empty folder, which no listing shows.
        remove_empty_folders_in(path);
        remove_empty_parents(path);
        break;
    }
    return out;
  }

 private:
  static fs::path partial(const fs::path& path, const std::string& id) { return path.string() + ".partial-" + id; }

  result<std::string> begin_upload(const fs::path& path) {
    const std::string id = std::to_string(random_());
    int number = ENOENT;
    for (int attempt = 0; attempt < create_attempts && number == ENOENT; ++attempt) {
      fs::path parent = root_;
      for (const fs::path& name : path.parent_path().lexically_relative(root_)) {
        ::mkdir((parent /= name).c_str(), object_folder_mode);
      }
      const descriptor file(partial(path, id), O_WRONLY | O_CREAT | O_EXCL);
      if (file.get() >= 0) return id;
      number = errno;
    }
    return fail(errc::io_error, file_error("create", path, number).error().message);
  }

  static result<void> write_part(const fs::path& path, std::uint64_t position, bytes_view body) {
    const descriptor file(path, O_WRONLY);
    if (file.get() < 0) return file_error("open", path);
    while (!body.empty()) {
      const ssize_t count = ::pwrite(file.get(), body.data(), body.size(), static_cast<off_t>(position));
      if (count < 0 && errno != EINTR) return file_error("write", path);
      const auto written = static_cast<std::size_t>(std::max<ssize_t>(count, 0));
      body = body.subspan(written);
      position += written;
    }
    // An error of the writeback is reported to this descriptor.
    if (::fdatasync(file.get()) != 0) return file_error("sync", path);
    return {};
  }

  [[nodiscard]] result<void> complete_upload(const fs::path& path, const std::string& id) const {
    if (::rename(partial(path, id).c_str(), path.c_str()) != 0) return file_error("rename to", path);
    for (fs::path parent = path; parent != root_ && parent.has_relative_path();) {
      parent = parent.parent_path();
      MOLDAU_TRY(sync_path(parent));
    }
    return {};
  }

  static result<response> read_object(const fs::path& path, const request& what) {
    const descriptor file(path, O_RDONLY);
    struct stat status{};
    if (file.get() < 0 || ::fstat(file.get(), &status) != 0) return file_error("open", path);
    const std::uint64_t size = what.size_bytes > 0 ? what.size_bytes : static_cast<std::uint64_t>(status.st_size);
    shared_bytes buffer = shared_bytes::allocate(what.receive ? std::min(size, read_piece_bytes) : size);
    for (std::uint64_t done = 0; done < size;) {
      const mutable_bytes room = buffer.writable().subspan(what.receive ? 0 : done);
      const ssize_t count = ::pread(file.get(), room.data(), std::min<std::uint64_t>(room.size(), size - done),
                                    static_cast<off_t>(what.position + done));
      if (count < 0 && errno == EINTR) continue;
      if (count < 0) return file_error("read", path);
      if (count == 0) return fail(errc::io_error, path.string() + " is too short");
      if (what.receive) what.receive(done, room.first(static_cast<std::size_t>(count)));
      done += static_cast<std::uint64_t>(count);
    }
    return what.receive ? response{} : response{.body = std::move(buffer)};
  }

  [[nodiscard]] result<void> remove_object(const fs::path& path) const {
    if (::unlink(path.c_str()) != 0 && errno != ENOENT) return file_error("remove", path);
    remove_empty_parents(path);
    return {};
  }

  void remove_empty_parents(const fs::path& path) const {
    fs::path parent = path.parent_path();
    while (parent != root_ && (::rmdir(parent.c_str()) == 0 || errno == ENOENT)) parent = parent.parent_path();
  }

  static void remove_empty_folders_in(const fs::path& path) {
    std::error_code failed;
    for (fs::directory_iterator at(path, failed); !failed && at != fs::directory_iterator(); at.increment(failed)) {
      std::error_code gone;
      if (at->is_symlink(gone) || !at->is_directory(gone)) continue;
      remove_empty_folders_in(at->path());
      ::rmdir(at->path().c_str());
    }
  }

  [[nodiscard]] result<response> list_objects(const fs::path& path) const {
    response out;
    std::vector<fs::path> folders{path};
    while (!folders.empty()) {
      const fs::path next = std::move(folders.back());
      folders.pop_back();
      std::error_code failed;
      for (fs::directory_iterator at(next, failed); !failed && at != fs::directory_iterator(); at.increment(failed)) {
        std::error_code gone;
        if (at->is_directory(gone)) {
          folders.push_back(at->path());
        } else {
          out.entries.push_back({at->path().lexically_relative(root_).string()});
        }
      }
      if (failed && failed.value() != ENOENT) return file_error("list", next, failed.value());
    }
    std::ranges::sort(out.entries, {}, &entry::key);
    return out;
  }

  fs::path root_;
  bool creates_;
  std::mt19937_64 random_{std::random_device()()};
};

}  // namespace

result<std::unique_ptr<client>> open_folder(const options& chosen) {
  for (const auto& [name, text] : chosen.settings)
    chosen.warn(chosen.settings_prefix + name + " has no effect on a folder");
  const std::string_view scheme = "file://";
  std::error_code failed;
  fs::path root = fs::absolute(chosen.url.substr(chosen.url.starts_with(scheme) ? scheme.size() : 0), failed);
  if (failed) return fail(errc::invalid_config, chosen.url + ": " + failed.message());
  root = root.lexically_normal();
  return std::make_unique<folder>(root.has_filename() ? root : root.parent_path(), chosen.creates_folder);
}

}  // namespace moldau::object_store

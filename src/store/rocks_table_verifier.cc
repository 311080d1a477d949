#include "store/rocks_table_verifier.h"

#include <rocksdb/convenience.h>

#include <algorithm>
#include <utility>

namespace kvorum::store {

TableVerifier::TableVerifier(rocksdb::Options options, std::string folder, LoadProgress& progress)
    : options_(std::move(options)), folder_(std::move(folder)), progress_(progress) {
  progress_.table_bytes = progress_.verified_bytes = 0;
  std::vector<std::string> names;
  options_.env->GetChildren(folder_, &names).PermitUncheckedError();
  std::sort(names.begin(), names.end());
  for (const auto& name : names) {
    if (name.ends_with(".sst")) {
      files_.push_back({name});
      options_.env->GetFileSize(folder_ + "/" + name, &files_.back().bytes).PermitUncheckedError();
      progress_.table_bytes += files_.back().bytes;
    }
  }
  if (!files_.empty()) {
    thread_ = std::thread([this] { verify_remaining(); });
  }
}

TableVerifier::~TableVerifier() {
  next_ = files_.size();
  if (thread_.joinable()) {
    thread_.join();
  }
}

void TableVerifier::verify_remaining() {
  for (auto at = next_++; at < files_.size(); at = next_++) {
    const auto path = folder_ + "/" + files_[at].name;
    files_[at].intact = rocksdb::VerifySstFileChecksum(options_, rocksdb::EnvOptions(), path).ok();
    progress_.verified_bytes += files_[at].bytes;
  }
}

bool TableVerifier::finish(rocksdb::DB& db) {
  verify_remaining();
  if (thread_.joinable()) {
    thread_.join();
  }
  std::vector<rocksdb::LiveFileMetaData> tables;
  db.GetLiveFilesMetaData(&tables);
  return std::all_of(tables.begin(), tables.end(), [this](const auto& table) {
    const auto found = std::partition_point(files_.begin(), files_.end(), [&](const File& file) {
      return file.name < table.relative_filename;
    });
    return found != files_.end() && found->name == table.relative_filename && found->intact;
  });
}

}  // namespace kvorum::store

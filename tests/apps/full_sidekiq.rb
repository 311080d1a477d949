# Sidekiq on its defaults, except for shorter waits. full_queues_test.py describes the interface.
ENV["REDIS_URL"] = "redis://127.0.0.1:#{ENV.fetch("PORT")}/0"
require "securerandom"
require "sidekiq"

Redis.silence_deprecations = true
Sidekiq.logger.level = Logger::WARN
Sidekiq.options[:poll_interval_average] = 0.5

class RecordJob
  include Sidekiq::Worker
  sidekiq_retry_in { 1 }

  def perform(number, kind)
    if kind == "writes"
      key = SecureRandom.base64(Integer(ENV.fetch("RESULT_BYTES")) * 3 / 4)
      Redis.new(url: "redis://127.0.0.1:#{ENV.fetch("RESULT_PORT")}").set(key, 1)
    elsif kind == "fails" && !File.exist?("failed#{number}")
      File.write("failed#{number}", "")
      sleep 0.01 while File.exist?("hold")
      raise "the first attempt fails"
    end
    File.write("done.log", "#{number}\n", mode: "a")
  end
end

case $PROGRAM_NAME == __FILE__ && ARGV[0]
when "fill"
  (0..).each do |number|
    job = [number, "x" * Integer(ENV.fetch("JOB_BYTES"))]
    is_scheduled = number < Integer(ENV.fetch("SCHEDULED_JOBS", 0))
    is_scheduled ? RecordJob.perform_in(1, *job) : RecordJob.perform_async(*job)
  rescue Redis::CommandError => error
    raise unless error.message.include?("OOM")

    File.write("accepted", number)
    break
  end
when "produce"
  JSON.parse(File.read("jobs.json")).each_with_index do |kind, number|
    RecordJob.perform_in(kind == "scheduled" ? 2 : 0, number, kind)
  end
when "work"
  exec "/usr/bin/sidekiq", "-r", __FILE__
end

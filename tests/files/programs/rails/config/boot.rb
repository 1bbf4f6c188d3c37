require "logger"
require "bundler/setup"
require "bootsnap/setup"

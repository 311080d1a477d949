# Profile-guided and link-time optimisation of the libraries that serve requests. `./dev package`
# builds with `generate`, runs tools/train.py, and builds again in the same directory with `use`.
set(KVORUM_PROFILE "" CACHE STRING "generate, use, or empty; needs GCC")

if(KVORUM_PROFILE STREQUAL "generate")
  set(profile_flags -fprofile-generate)
  target_link_options(kvorum PRIVATE -fprofile-generate)
elseif(KVORUM_PROFILE STREQUAL "use")
  # Threads race for the counters. What the training did not run is optimised as usual.
  set(profile_flags -fprofile-use -fprofile-correction -fprofile-partial-training -flto=auto)
  # With mold, GCC 12 fails to partition a program of which only a part is optimised at link time.
  target_link_options(kvorum PRIVATE -flto=auto -w -fuse-ld=bfd)
endif()
if(profile_flags)
  foreach(folder ${request_path})
    # Warnings are left to the release build: more inlining makes GCC report false ones.
    target_compile_options(kvorum_${folder} PRIVATE ${profile_flags} -w)
  endforeach()
endif()

# Each test machine is a Debian container that boots systemd on an isolated network.
project=hutong-release-$(od -An -N4 -tx4 /dev/urandom | tr -d ' ')
machines=()
masked=(getty.target timers.target systemd-binfmt proc-sys-fs-binfmt_misc.automount systemd-sysctl) # these units would affect the host

make_root() {
  local root=${RELEASE_ROOT:-$work/root}
  # debootstrap cannot resolve the virtual package through which ansible-core needs python3-cffi-backend.
  local packages=systemd,procps,openssl,curl,prometheus,rpm,openssh-server,openssh-client,ansible-core,sudo,python3-cffi-backend
  if [ ! -e "$root/root/done" ]; then
    unshare --mount debootstrap --variant=minbase --include="$packages" bookworm "$root"
    rm -rf "$root"/var/cache/apt "$root"/var/lib/apt/lists "$root"/usr/share/{locale,man} "$root"/usr/bin/promtool
    chroot "$root" systemctl mask "${masked[@]}"
    chroot "$root" systemctl disable prometheus ssh
    touch "$root/root/done"
  fi
  tar -cC "$root" . | docker import - "$project"
  docker network create --internal "$project"
}

make_old_root() {
  local root=${RELEASE_ROOT:-$work/root}
  root=${root%/}-old # systemd 247 and OpenSSL 1.1.1
  if [ ! -e "$root/root/done" ]; then
    unshare --mount debootstrap --variant=minbase --include=systemd,procps,openssl bullseye "$root"
    chroot "$root" systemctl mask "${masked[@]}"
    touch "$root/root/done"
  fi
  tar -cC "$root" --exclude ./var/cache/apt . | docker import - "$project:old"
}

# boot starts machines. systemd needs a cgroup tree of its own, and mounts for the unit's sandbox.
boot() {
  local name
  for name; do
    machines+=("$name")
    docker run -d --name "$project-$name" --hostname "$name" --network "$project" --cgroupns private --cap-add SYS_ADMIN --cap-add SYS_PTRACE \
      --security-opt seccomp=unconfined --security-opt apparmor=unconfined --tmpfs /run --tmpfs /tmp -v /srv/disk -e container=docker \
      -v "$work/release:/root/release:ro" -v "$work/next:/root/next:ro" "${image:-$project}" \
      sh -c 'umount -R /sys/fs/cgroup && mount -t cgroup2 none /sys/fs/cgroup && exec /lib/systemd/systemd'
  done
  for name; do eventually on "$name" systemctl is-active multi-user.target; done
}

on() { timeout 900 docker exec -w /root -e HUTONG_LANG -e HUTONG_PASSPHRASE=rehearsal-only "$project-$1" bash -eo pipefail -c "${*:2}"; }
bare() { on "$1" "unset HUTONG_PASSPHRASE; ${*:2}"; }
address() { docker inspect -f '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}' "$project-$1"; }

# put MACHINE FILE writes standard input to the file, which appears only when it is complete.
put() { docker exec -i -w /root "$project-$1" sh -c "cat >incoming && mv incoming $2"; }

# carry FROM FILE TO copies a file from one machine to another.
carry() { on "$1" cat "$2" | put "$3" "${2##*/}"; }

journals() {
  local name
  for name in "${machines[@]}"; do on "$name" journalctl -q -n 8 -u hutong -u hutong-keys -u prometheus; done
}

remove_machines() {
  docker rm -f -v "${machines[@]/#/$project-}"
  wait # for make_root
  docker network rm "$project"
  docker image rm "$project" "$project:old" "hutong:$next"
}

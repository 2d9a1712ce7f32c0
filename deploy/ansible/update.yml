# Installs new bundles, a new release or both, on one machine at a time, and stops at the first failure.
# docs/reference/nodes.md describes the inventory and the options. It needs no key, passphrase or token.
#   ansible-playbook -i inventory update.yml -K -e bundles=KEY_DIRECTORY
#   ansible-playbook -i inventory update.yml -K -e package=release/FILE.deb -e release_key=release.pem
- name: Check the request before any machine is changed
  hosts: all:localhost
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check the inventory and the options
      ansible.builtin.assert:
        quiet: true
        that:
          - groups.nodes | default([]) | length > 0
          - inventory_hostname == 'localhost' or group_names is contains 'nodes' or group_names is contains 'mirrors'
          - groups.all | map('extract', hostvars, 'url') | unique | list | length == groups.all | length
          - bundles is defined or package is defined
          - package is not defined or (package is search('[.](deb|rpm)$') and release_key is defined)
    - name: Check that the bundle exists
      ansible.builtin.assert:
        quiet: true
        that: "[lookup('env', 'PWD'), bundles, inventory_hostname + '.tar'] | path_join is file"
      when: bundles is defined and inventory_hostname != 'localhost'

- name: Update the nodes, and then the mirrors
  hosts: nodes:mirrors
  serial: 1
  any_errors_fatal: true
  gather_facts: false
  become: true
  vars:
    checks_readiness: "{{ check | default(true) | string | lower != 'false' }}"
    other_nodes: "{{ groups.nodes | difference([inventory_hostname]) | map('extract', hostvars, 'url') | join(',') }}"
    working_dir: "{{ lookup('env', 'PWD') }}" # Ansible would resolve a relative path from the playbook's directory
    package_path: "{{ [working_dir, package] | path_join }}"
  tasks:
    - name: Check the release's signature
      ansible.builtin.command:
        argv: [hutong, verify-release, "{{ package_path | dirname }}", --key, "{{ release_key }}", --program, "{{ package_path }}"]
        chdir: "{{ working_dir }}"
      when: package is defined
      <<: &on_this_machine {delegate_to: localhost, become: false, changed_when: false}
    - name: Check that the key server runs, if there is one, because the node cannot start without it
      ansible.builtin.shell: "! systemctl is-enabled --quiet hutong-keys || systemctl is-active hutong-keys"
      changed_when: false
    - name: Create a temporary directory
      ansible.builtin.tempfile: {state: directory}
      register: scratch
    - block:
        - name: Copy the bundle
          ansible.builtin.copy:
            src: "{{ [working_dir, bundles, inventory_hostname + '.tar'] | path_join }}"
            dest: "{{ scratch.path }}/bundle.tar"
            mode: "600"
          when: bundles is defined
        - name: Copy the package
          ansible.builtin.copy: {src: "{{ package_path }}", dest: "{{ scratch.path }}/", mode: "600"}
          when: package is defined
        - &check_other_nodes
          when: checks_readiness | bool and 'nodes' in group_names and other_nodes != ''
          block:
            - name: Check that the other nodes are ready
              ansible.builtin.command:
                argv: [hutong, status, --ready, --wait, 30s, --node, "{{ other_nodes }}"]
                chdir: "{{ working_dir }}"
              <<: *on_this_machine
            - name: Check that no other node is down or far behind, even if the inventory omits it
              ansible.builtin.command:
                argv: [hutong, status, -o, json, --node, "{{ other_nodes }}"]
                chdir: "{{ working_dir }}"
              register: status
              until: >-
                status.rc == 0 and not (status.stdout | from_json).nodes | map(attribute='state.missing', default=[])
                | flatten | rejectattr('id', 'search', inventory_hostname | replace('node', '') + '$') | list
              retries: 15
              delay: 2
              <<: *on_this_machine
        - when: package is defined
          block:
            - name: Install the package
              ansible.builtin.command:
                cmd: "{{ 'dpkg -i' if package.endswith('.deb') else 'rpm -U --oldpackage --replacepkgs' }} ./{{ package | basename | quote }}"
                chdir: "{{ scratch.path }}"
            - name: Find out whether the services verify their program
              ansible.builtin.stat: {path: /etc/hutong-release}
              register: release_dir
            - name: Replace the release's checksums
              ansible.builtin.copy: {src: "{{ package_path | dirname }}/{{ item }}", dest: /etc/hutong-release/, mode: "644"}
              loop: [SM3SUMS, SM3SUMS.sig]
              when: release_dir.stat.exists
            - *check_other_nodes # again, because the installation takes a while
            - name: Restart the key server, if there is one
              ansible.builtin.command: systemctl try-restart hutong-keys
        - name: Restart the node, with its new bundle if there is one
          ansible.builtin.command:
            cmd: "{{ 'hutong node install bundle.tar' if bundles is defined else 'systemctl restart hutong' }}"
            chdir: "{{ scratch.path }}"
            stdin: ""
          register: restart
        - name: Show what was installed
          ansible.builtin.debug: {msg: "{{ restart.stdout_lines + restart.stderr_lines }}"}
          when: bundles is defined
      always:
        - name: Remove the temporary directory
          ansible.builtin.file: {path: "{{ scratch.path }}", state: absent}
    - name: Wait until this machine is ready
      ansible.builtin.command:
        argv: [hutong, status, --ready, --wait, "{{ wait | default('10m') }}", --node, "{{ url }}"]
        chdir: "{{ working_dir }}"
      when: checks_readiness | bool
      <<: *on_this_machine

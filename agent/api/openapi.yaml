openapi: 3.0.3
info:
  title: headroom agent
  version: v1
  description: >
    The local socket of one agent: HTTP and JSON on a unix socket
    (/run/headroom/headroom.sock, mode 0660, group headroom). Times are RFC 3339
    in UTC; units are part of the names (cores, mib, bytes_per_s, core_seconds, s,
    ms). A value that is not known is null or absent, never zero. Answers may get
    further fields in this version: ignore those that you do not know. Every answer that is
    not 2xx is a problem (RFC 9457); wrong methods have status 405, and requests of more than
    64 KiB 413. The socket headroom-ro.sock beside it is open to all users: it is read-only, and
    answers changes with 403. Operators on other machines reach the same paths over TLS at the port
    of the agents' requests (7947), with a certificate from `headroom cert operator`. There
    /v1/incoming and /v1/farewell have status 403, as have all changes by a read-only operator.
  license: {name: Apache-2.0}
servers:
  - url: http://headroom
paths:
  /v1/status:
    get:
      operationId: status
      summary: 'The agent: its identity, planning state and overhead'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Status'}}}
  /v1/host:
    get:
      operationId: host
      summary: 'This host: capacity, demand, forecast'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Host'}}}
  /v1/vms:
    get:
      operationId: vms
      summary: 'The host’s VMs'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/VMList'}}}
  /v1/vms/{vm}/forecast:
    get:
      operationId: forecast
      summary: 'The demand forecast of one VM'
      parameters:
        - {$ref: '#/components/parameters/vm'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/VMForecast'}}}
        '404': {$ref: '#/components/responses/Error'}
  /v1/vms/{vm}/history:
    get:
      operationId: history
      summary: 'The CPU demand history of one VM: CPU time used and run-queue wait'
      parameters:
        - {$ref: '#/components/parameters/vm'}
        - {name: back_s, in: query, description: seconds before now, schema: {type: number, minimum: 0, maximum: 34560000, default: 3600}}
        - {name: step_s, in: query, description: 'each point is a mean over this many seconds; 0: the finest stored resolution', schema: {type: number, minimum: 0, default: 0}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/History'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
    post:
      operationId: importHistory
      summary: 'Import the history of a VM from another program, so that its next day can be forecast'
      description: Measurements of the agent itself are kept. A request is limited to 64 KiB.
      parameters:
        - {$ref: '#/components/parameters/vm'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/ImportedHistory'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ImportReply'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
  /v1/slots:
    get:
      operationId: slots
      summary: 'Shadow slots: how many more VMs of each class fit'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/SlotList'}}}
  /v1/members:
    get:
      operationId: members
      summary: 'The hosts of the cluster as gossip shows them'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/MemberList'}}}
  /v1/overview:
    get:
      operationId: overview
      summary: 'Overview of this host: demand, forecasts, slots, VMs, plans and migrations'
      parameters:
        - {$ref: '#/components/parameters/past'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Overview'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/cluster:
    get:
      operationId: cluster
      summary: 'The overviews of all hosts, queried in parallel; takes at most 4 seconds'
      parameters:
        - {$ref: '#/components/parameters/past'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Cluster'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/report:
    get:
      operationId: report
      summary: 'What headroom moved from this host, or would have moved, and the CPU wait that this saved'
      parameters:
        - {$ref: '#/components/parameters/reported'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Report'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/history/vms:
    get:
      operationId: consumers
      summary: 'What each VM of the cluster has used in a period'
      parameters:
        - {$ref: '#/components/parameters/from'}
        - {$ref: '#/components/parameters/to'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Consumers'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/history/vms/{vm}:
    get:
      operationId: vmTimeline
      summary: 'The history of a VM, from all hosts on which it ran'
      parameters:
        - {$ref: '#/components/parameters/vm'}
        - {$ref: '#/components/parameters/from'}
        - {$ref: '#/components/parameters/to'}
        - {$ref: '#/components/parameters/step'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Timeline'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
  /v1/history/vms/{vm}/diagnosis:
    get:
      operationId: diagnose
      summary: 'Why a VM was slow in a period of at most 48 hours'
      parameters:
        - {$ref: '#/components/parameters/vm'}
        - {$ref: '#/components/parameters/from'}
        - {$ref: '#/components/parameters/to'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Diagnosis'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
  /v1/history/hosts/{host}:
    get:
      operationId: hostTimeline
      summary: 'The history of any host'
      parameters:
        - {name: host, in: path, required: true, description: the name or ID of the host, schema: {type: string}}
        - {$ref: '#/components/parameters/from'}
        - {$ref: '#/components/parameters/to'}
        - {$ref: '#/components/parameters/step'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Timeline'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/cluster/report:
    get:
      operationId: clusterReport
      summary: 'The reports of all hosts, and their assessment; takes at most 8 seconds'
      parameters:
        - {$ref: '#/components/parameters/reported'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ClusterReport'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/hosts/{host}/{target}:
    get:
      operationId: readHost
      summary: 'The answer of another host to GET /v1/{target}'
      description: >
        A host answers others about overview, status, host, vms, slots, decisions,
        explain, report, migrations and orphans. The query is passed on.
      parameters:
        - {name: host, in: path, required: true, description: the name or ID of the host, schema: {type: string}}
        - {name: target, in: path, required: true, description: the path of the request, schema: {type: string}}
      responses:
        '200':
          description: As the request without /hosts/{host}
          content: {application/json: {schema: {}}}
        '404': {$ref: '#/components/responses/Error'}
        '502': {$ref: '#/components/responses/Error'}
  /v1/offers:
    get:
      operationId: offers
      summary: 'The latest offers given and received, newest first'
      parameters:
        - {$ref: '#/components/parameters/limit'}
        - {$ref: '#/components/parameters/cursor'}
        - {$ref: '#/components/parameters/since'}
        - {$ref: '#/components/parameters/ofVM'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/OfferList'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/audit:
    get:
      operationId: audit
      summary: 'The audit log of commands that operators ran on this host, newest first'
      parameters:
        - {$ref: '#/components/parameters/limit'}
        - {$ref: '#/components/parameters/cursor'}
        - {$ref: '#/components/parameters/since'}
        - {$ref: '#/components/parameters/ofVM'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/OrderList'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/decisions:
    get:
      operationId: decisions
      summary: 'The latest decisions, newest first'
      parameters:
        - {$ref: '#/components/parameters/limit'}
        - {$ref: '#/components/parameters/cursor'}
        - {$ref: '#/components/parameters/since'}
        - {$ref: '#/components/parameters/ofVM'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DecisionList'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/decisions/{id}:
    get:
      operationId: decision
      summary: 'One decision with its whole record'
      parameters:
        - {$ref: '#/components/parameters/id'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Decision'}}}
        '404': {$ref: '#/components/responses/Error'}
  /v1/decisions/{id}/approve:
    post:
      operationId: approve
      summary: 'Approve a decision that waits for approval; the agent decides again before it moves the VM'
      parameters:
        - {$ref: '#/components/parameters/id'}
      responses:
        '200':
          description: The approval is valid until the time given
          content: {application/json: {schema: {$ref: '#/components/schemas/AnswerReply'}}}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/decisions/{id}/reject:
    post:
      operationId: reject
      summary: 'Reject a decision that waits for approval or plans a migration; its VM stays until the time given. The id can also be the name of the VM'
      parameters:
        - {$ref: '#/components/parameters/id'}
      responses:
        '200':
          description: The rejection is valid until the time given
          content: {application/json: {schema: {$ref: '#/components/schemas/AnswerReply'}}}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/plan:
    get:
      operationId: plan
      summary: 'What the agent would do now, and the migrations that it plans for later; it probes other hosts and starts nothing'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Plan'}}}
  /v1/explain/{what}:
    get:
      operationId: explain
      summary: 'Why a VM stays or moved, or why a decision was made, in whole sentences'
      parameters:
        - {name: what, in: path, required: true, description: name or UUID of a VM or id of a decision, schema: {type: string}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Explanation'}}}
        '404': {$ref: '#/components/responses/Error'}
  /v1/drain:
    get:
      operationId: drainState
      summary: 'Whether this host is being drained, and the progress'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Drain'}}}
    put:
      operationId: drain
      summary: 'Drain this host: move its VMs away and accept none, until the drain is ended'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/DrainRequest'}}}
      responses:
        '200':
          description: The request is saved
          content: {application/json: {schema: {$ref: '#/components/schemas/Drain'}}}
        '400': {$ref: '#/components/responses/Error'}
    delete:
      operationId: undrain
      summary: 'Stop draining this host'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Drain'}}}
  /v1/drain/plan:
    get:
      operationId: planDrain
      summary: 'What a drain of this host would do, and the best time for it'
      parameters:
        - {name: for_s, in: query, description: the duration of the maintenance, schema: {type: number, maximum: 604800, default: 3600}}
        - {name: with_disks, in: query, schema: {type: boolean}}
        - {name: force, in: query, schema: {type: boolean}}
        - {name: offline, in: query, schema: {type: boolean}}
        - {name: restart_containers, in: query, schema: {type: boolean}}
        - {name: allow_throttling, in: query, schema: {type: boolean}}
        - {name: max_downtime_ms, in: query, schema: {type: number}}
        - {name: empty_by, in: query, description: the time of a planned drain, schema: {type: string, format: date-time}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/DrainPlan'}}}
        '400': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/drain/return:
    get:
      operationId: returnState
      summary: 'Progress of the return of VMs after a drain'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Return'}}}
    post:
      operationId: return
      summary: 'Bring back the VMs that left in a drain'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Return'}}}
        '409': {$ref: '#/components/responses/Error'}
  /v1/drain/return/approve/{host}:
    post:
      operationId: approveReturn
      summary: 'Let the VMs that left a host in a drain return when it asks, whatever their mode is'
      parameters:
        - {name: host, in: path, required: true, schema: {type: string}}
      requestBody:
        content: {application/json: {schema: {$ref: '#/components/schemas/ReturnApproval'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: object}}}
        '404': {$ref: '#/components/responses/Error'}
  /v1/health:
    get:
      operationId: getHealth
      summary: 'The problems of the cluster'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}
  /v1/health/connections:
    get:
      operationId: checkConnections
      summary: 'Connect to the other hosts in both directions now, and compare the clocks'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}
  /v1/health/alarms:
    delete:
      operationId: acknowledgeAlarms
      summary: 'Remove the alarms of this host from the problems, and return them'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}
  /v1/health/silences:
    post:
      operationId: addSilence
      summary: 'Add or replace a silence on this host'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Silence'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}
        '400': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/health/silences/delete:
    post:
      operationId: removeSilence
      summary: 'Remove a silence from this host'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Silence'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Health'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
  /v1/cluster/plan:
    get:
      operationId: clusterPlan
      summary: 'The migrations that mode auto would make in the cluster; nothing is started'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ClusterPlan'}}}
        '409': {$ref: '#/components/responses/Error'}
  /v1/cluster/plan/{id}:
    get:
      operationId: findPlan
      summary: 'The migrations of a plan that any host has computed recently'
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/PlanMoveList'}}}
        '404': {$ref: '#/components/responses/Error'}
  /v1/plan/steps:
    post:
      operationId: approveStep
      summary: 'Check a step of the plan again and start it; this host must be its source'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PlanMove'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/StepResult'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/mode:
    get:
      operationId: getMode
      summary: 'The mode of this host'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Mode'}}}
    put:
      operationId: setMode
      summary: 'Override agent.mode until it is reset, or that setting changes'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/ModeRequest'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Mode'}}}
        '400': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/rolling:
    put:
      operationId: announceRolling
      summary: 'Announce the progress of a rolling maintenance. For a minute after that of a running one, others are refused'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/Rolling'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {type: object, properties: {renewal: {type: boolean}}}}}
        '400': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/cordon:
    put:
      operationId: cordon
      summary: 'Cordon this host: stop sending VMs to it without emptying it'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/CordonRequest'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Cordon'}}}
        '400': {$ref: '#/components/responses/Error'}
    delete:
      operationId: uncordon
      summary: 'Let this host accept VMs again, also after a crash, a reboot or a manual migration'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Cordon'}}}
  /v1/farewell:
    post:
      operationId: farewell
      summary: 'Tell the other hosts that this one leaves the cluster permanently'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Farewell'}}}
  /v1/place:
    get:
      operationId: findPlace
      summary: 'Where new VMs should start; the parameters are as in PlaceRequest'
      parameters:
        - {name: name, in: query, schema: {type: string}}
        - {name: count, in: query, schema: {type: integer}}
        - {name: vcpus, in: query, schema: {type: integer}}
        - {name: memory_mib, in: query, schema: {type: number}}
        - {name: all_hosts, in: query, schema: {type: boolean}}
        - {name: like, in: query, schema: {type: string}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Placements'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
    post:
      operationId: place
      summary: 'Where new VMs should start; the hosts may hold their slots, all or none'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PlaceRequest'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Placements'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/reservations:
    get:
      operationId: reservations
      summary: 'The reservations of all hosts'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Reservations'}}}
    post:
      operationId: reserve
      summary: 'Reserve capacity on this host, or for one of its VMs'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/ReserveRequest'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Reservation'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/reservations/{id}:
    delete:
      operationId: release
      summary: 'End a reservation of this host, or a slot that was requested here'
      parameters:
        - {name: id, in: path, required: true, description: its name, schema: {type: string}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Reservation'}}}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/capacity:
    get:
      operationId: capacity
      summary: 'N+1 check: whether the cluster can tolerate the failure of each host and zone for a week'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Capacity'}}}
  /v1/power:
    get:
      operationId: power
      summary: 'Whether this host may sleep, and which others do'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Power'}}}
  /v1/power/sleep:
    post:
      operationId: sleep
      summary: 'Drain this host and power it off; returns once the drain has started'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/SleepRequest'}}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Power'}}}
        '400': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/power/wake/{host}:
    post:
      operationId: wake
      summary: 'Begin to wake a host; for this host, cancel its preparation for sleep'
      parameters:
        - {name: host, in: path, required: true, description: its name or ID, schema: {type: string}}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Power'}}}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/pause:
    get:
      operationId: pauseState
      summary: 'The latest command to pause or resume migrations'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Pause'}}}
    put:
      operationId: pause
      summary: 'Pause the whole cluster: no migration begins, and those that run finish'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/PauseRequest'}}}
      responses:
        '200':
          description: The request is saved, and the other hosts will follow
          content: {application/json: {schema: {$ref: '#/components/schemas/Pause'}}}
        '400': {$ref: '#/components/responses/Error'}
    delete:
      operationId: resume
      summary: 'Resume migrations in the whole cluster'
      responses:
        '200':
          description: The request is saved, and the other hosts will follow
          content: {application/json: {schema: {$ref: '#/components/schemas/Pause'}}}
  /v1/migrations:
    get:
      operationId: migrations
      summary: 'Migrations, running and ended, newest first'
      parameters:
        - {$ref: '#/components/parameters/limit'}
        - {$ref: '#/components/parameters/cursor'}
        - {$ref: '#/components/parameters/since'}
        - {$ref: '#/components/parameters/ofVM'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/MigrationList'}}}
        '400': {$ref: '#/components/responses/Error'}
  /v1/vms/{vm}/migrate:
    post:
      operationId: migrate
      summary: 'Move a VM; if "to" is empty, the agent chooses the host'
      parameters:
        - {$ref: '#/components/parameters/vm'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/MigrateRequest'}}}
      responses:
        '202':
          description: The migration has started; follow it in /v1/migrations or /v1/events
          content: {application/json: {schema: {$ref: '#/components/schemas/MigrateReply'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
    delete:
      operationId: cancelMigration
      summary: Cancel the running migration of a VM, at its source
      parameters:
        - {$ref: '#/components/parameters/vm'}
      responses:
        '202':
          description: The migration is being stopped. It still succeeds if it is already switching over
          content: {application/json: {schema: {$ref: '#/components/schemas/Migration'}}}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/vms/{vm}/destinations:
    get:
      operationId: destinations
      summary: 'Where a VM could go now, and any obstacles'
      parameters:
        - {$ref: '#/components/parameters/vm'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/Destinations'}}}
        '404': {$ref: '#/components/responses/Error'}
        '400': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/vms/{vm}/rules:
    post:
      operationId: changeRules
      summary: Change the rules of a VM
      parameters:
        - {$ref: '#/components/parameters/vm'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/RuleChange'}}}
      responses:
        '200':
          description: The rules as they are now
          content: {application/json: {schema: {$ref: '#/components/schemas/VMRules'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/rules:
    get:
      operationId: rules
      summary: All VMs of this host with their rules
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/VMRulesList'}}}
  /v1/cluster/rules:
    get:
      operationId: checkRules
      summary: 'The rules of all VMs of the cluster, and whether they hold'
      parameters:
        - {name: host, in: query, schema: {type: string}, description: 'only those of the VMs on this host (name or ID)'}
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/RuleReport'}}}
  /v1/orphans:
    get:
      operationId: orphans
      summary: 'Migrations that this host cannot end alone'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/OrphanList'}}}
  /v1/images:
    get:
      operationId: images
      summary: 'Disk images of VMs that moved with their disks, the oldest first'
      responses:
        '200':
          description: OK
          content: {application/json: {schema: {$ref: '#/components/schemas/ImageList'}}}
  /v1/images/delete:
    post:
      operationId: deleteImage
      summary: 'Delete an image that a VM has left behind on this host'
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/DeleteImageRequest'}}}
      responses:
        '200':
          description: The image is deleted
          content: {application/json: {schema: {$ref: '#/components/schemas/DeleteImageRequest'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/vms/{vm}/override:
    post:
      operationId: override
      summary: 'Force the end of a migration that waits for the other host'
      parameters:
        - {$ref: '#/components/parameters/vm'}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/OverrideRequest'}}}
      responses:
        '200':
          description: The override is in the journal and takes effect now
          content: {application/json: {schema: {$ref: '#/components/schemas/OverrideReply'}}}
        '400': {$ref: '#/components/responses/Error'}
        '404': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/incoming:
    post:
      operationId: incoming
      summary: 'May this VM come to this host? Libvirt’s qemu hook asks this'
      description: >
        A VM may come once for each lease, and that is in the journal when the answer
        comes. A VM without a lease comes by a manual migration.
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: '#/components/schemas/IncomingRequest'}}}
      responses:
        '200':
          description: The answer, yes or no
          content: {application/json: {schema: {$ref: '#/components/schemas/IncomingReply'}}}
        '400': {$ref: '#/components/responses/Error'}
        '409': {$ref: '#/components/responses/Error'}
  /v1/events:
    get:
      operationId: events
      summary: 'Events from now on, as server-sent events'
      description: >
        Each event has `id:`, `event:` with its kind and `data:` with one Event in JSON.
        After a disconnect, pass the last id that you received to resume the stream. The
        agent keeps the latest 1024 events. If some were lost, or the agent was restarted,
        the next event has the kind events-lost.
      parameters:
        - {name: after, in: query, description: 'the id of the last event that you got', schema: {type: string}}
        - {name: Last-Event-ID, in: header, description: 'the same; browsers send it', schema: {type: string}}
      responses:
        '200':
          description: The stream
          content: {text/event-stream: {schema: {type: string}}}
        '503': {$ref: '#/components/responses/Error'}
  /v1/metrics:
    get:
      operationId: metrics
      summary: 'Metrics in Prometheus text format'
      responses:
        '200':
          description: OK
          content: {text/plain: {schema: {type: string}}}
  /v1/openapi.yaml:
    get:
      operationId: openapi
      summary: 'This description'
      responses:
        '200':
          description: OK
          content: {application/yaml: {schema: {type: object}}}
components:
  parameters:
    vm: {name: vm, in: path, required: true, description: the name or UUID of the VM, schema: {type: string}}
    past: {name: back_s, in: query, description: 'seconds of demand history to show; 0: none', schema: {type: number, minimum: 0, maximum: 34560000, default: 0}}
    from: {name: from, in: query, description: 'the start of the period; by default an hour before its end', schema: {type: string, format: date-time}}
    to: {name: to, in: query, description: 'the end of the period; by default now', schema: {type: string, format: date-time}}
    step: {name: step_s, in: query, description: 'the minimum length of a step, for at most 2200 steps; 0: up to 360 steps', schema: {type: number, minimum: 0, default: 0}}
    reported: {name: back_s, in: query, description: 'seconds of history to report', schema: {type: number, minimum: 0, maximum: 34560000, default: 2592000}}
    id: {name: id, in: path, required: true, description: id of the decision, schema: {type: string}}
    limit: {name: limit, in: query, description: the maximum number of items, schema: {type: integer, minimum: 1, maximum: 1000, default: 20}}
    cursor: {name: cursor, in: query, description: 'continues a list: the value of next in the previous response', schema: {type: string}}
    since: {name: since, in: query, description: no items from before this time, schema: {type: string, format: date-time}}
    ofVM: {name: vm, in: query, description: only items of this VM (name or UUID), schema: {type: string}}
  responses:
    Error:
      description: What was wrong, and what to do
      content: {application/problem+json: {schema: {$ref: '#/components/schemas/Problem'}}}
  schemas:
    Next: {type: string, description: 'the cursor for the request that continues the list; absent at its end. A page may have fewer items than the limit, even none'}
    VMList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/VM'}}
        next: {$ref: '#/components/schemas/Next'}
    SlotList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Slot'}}
        next: {$ref: '#/components/schemas/Next'}
    MemberList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Member'}}
        next: {$ref: '#/components/schemas/Next'}
    OrphanList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Orphan'}}
        next: {$ref: '#/components/schemas/Next'}
    ImageList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Image'}}
        next: {$ref: '#/components/schemas/Next'}
    Image:
      type: object
      required: [path, vm, vm_name, disk, state, peer, size_bytes, at]
      properties:
        path: {type: string}
        vm: {type: string, description: UUID}
        vm_name: {type: string}
        disk: {type: string, description: 'its name in the VM, such as vda'}
        state: {type: string, enum: [left, leaving, arriving], description: 'left: the VM runs on another host, and no VM uses the image any more'}
        peer: {type: string, description: the host that the VM went to or comes from}
        size_bytes: {type: integer, format: int64, description: of the disk}
        at: {type: string, format: date-time, description: when the migration began}
        deletion_requested: {type: boolean, description: the agent deletes it as soon as that is safe}
        kept_because: {type: string, description: why the last attempt to delete it has failed}
    DeleteImageRequest:
      type: object
      additionalProperties: false
      required: [path]
      properties:
        path: {type: string}
        force: {type: boolean, description: 'delete it even if it may be the last copy, or if another host may need it'}
    ReturnApproval:
      type: object
      additionalProperties: false
      properties:
        delete_source: {type: boolean, description: delete the old images as soon as their copies are confirmed}
    OfferList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Offer'}}
        next: {$ref: '#/components/schemas/Next'}
    OrderList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Order'}}
        next: {$ref: '#/components/schemas/Next'}
    DecisionList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Decision'}}
        next: {$ref: '#/components/schemas/Next'}
    MigrationList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Migration'}}
        next: {$ref: '#/components/schemas/Next'}
    Status:
      type: object
      required: [version, host_id, host_name, cluster, started, uptime_s, mode, simulated, ready, not_ready, hypervisor, sampler, mesh, history, self, host, drain, pause]
      properties:
        version: {type: string}
        host_id: {type: string}
        host_name: {type: string}
        cluster: {type: string}
        started: {type: string, format: date-time}
        uptime_s: {type: number}
        mode: {type: string}
        simulated: {type: boolean}
        ready: {type: boolean}
        not_ready: {type: array, items: {type: string}}
        problems: {type: array, items: {$ref: '#/components/schemas/HealthProblem'}}
        hypervisor: {$ref: '#/components/schemas/HypervisorStatus'}
        sampler: {$ref: '#/components/schemas/SamplerStatus'}
        mesh: {$ref: '#/components/schemas/MeshStatus'}
        history: {$ref: '#/components/schemas/HistoryStatus'}
        self: {$ref: '#/components/schemas/SelfStatus'}
        host: {$ref: '#/components/schemas/Host'}
        drain: {$ref: '#/components/schemas/Drain'}
        pause: {$ref: '#/components/schemas/Pause'}
        state: {$ref: '#/components/schemas/HostState'}
        boot_id: {type: string, description: 'changes with each boot of the host'}
        reboot: {$ref: '#/components/schemas/RebootStatus'}
        host_uptime_s: {type: number}
        rolling: {$ref: '#/components/schemas/Rolling'}
    VM:
      type: object
      required: [id, name, state, vcpus, memory_mib, measured, used_cores, wait_cores, wait_core_seconds, disk_read_bytes_per_s, disk_write_bytes_per_s, net_rx_bytes_per_s, net_tx_bytes_per_s, net_rx_packets_per_s, net_tx_packets_per_s, net_rx_drops_per_s, net_tx_drops_per_s, major_faults_per_s, switches_per_s, memory_available_mib, memory_used_mib, memory_unused_mib, rss_mib, dirty_bytes_per_s, block_io, wait_tail, kvm, absent, peak_p50_cores, peak_p90_cores, method, mode, guard, last_moved, hot_spots]
      properties:
        id: {type: string}
        name: {type: string}
        state: {type: string}
        vcpus: {type: integer}
        memory_mib: {type: number}
        measured: {type: boolean}
        why: {type: string}
        used_cores: {type: number}
        wait_cores: {type: number}
        wait_core_seconds: {type: number}
        disk_read_bytes_per_s: {type: number, nullable: true}
        disk_write_bytes_per_s: {type: number, nullable: true}
        net_rx_bytes_per_s: {type: number, nullable: true}
        net_tx_bytes_per_s: {type: number, nullable: true}
        net_rx_packets_per_s: {type: number, nullable: true}
        net_tx_packets_per_s: {type: number, nullable: true}
        net_rx_drops_per_s: {type: number, nullable: true, description: lost on the way to the guest}
        net_tx_drops_per_s: {type: number, nullable: true, description: lost on the way from the guest}
        major_faults_per_s: {type: number, nullable: true}
        switches_per_s: {type: number, nullable: true}
        memory_available_mib: {type: number, nullable: true, description: what the guest has}
        memory_used_mib: {type: number, nullable: true, description: 'what the guest uses, excluding caches'}
        memory_unused_mib: {type: number, nullable: true, description: what the guest does not use at all}
        rss_mib: {type: number, nullable: true}
        dirty_bytes_per_s: {type: number, nullable: true, description: 'measured at most every 5 minutes, and never during a migration'}
        block_io: {$ref: '#/components/schemas/VMBlockIO'}
        wait_tail: {$ref: '#/components/schemas/VMWaitTail'}
        kvm: {$ref: '#/components/schemas/VMExits'}
        absent: {type: array, items: {type: string}, description: 'signals that are not available, each with the reason'}
        job: {type: string}
        peak_p50_cores: {type: number, nullable: true}
        peak_p90_cores: {type: number, nullable: true}
        method: {type: string}
        mode: {type: string}
        guard: {type: string, description: 'what keeps the VM from running on two hosts: paused, lock, or none; without a guard the planner does not move it'}
        guard_why: {type: string, description: why there is no guard}
        busy: {type: string}
        blocker: {type: string, description: why the VM cannot migrate}
        last_moved: {type: string, format: date-time, nullable: true}
        last_from: {type: string}
        hot_spots: {type: array, items: {type: string}}
        pin: {type: string, description: 'the host to which a rule pins the VM, or here'}
        loss: {$ref: '#/components/schemas/LostTime'}
        disk_iops: {type: number}
        disk_latency_s: {type: number}
        at_io_limit: {type: boolean, description: 'a disk is at its own limit'}
        swap_in_bytes_per_s: {type: number, description: 'what the guest reads from its own swap'}
    VMBlockIO:
      type: object
      nullable: true
      description: block requests in the last interval
      required: [read_ops_per_s, write_ops_per_s, read_p99_us, write_p99_us, attribution]
      properties:
        read_ops_per_s: {type: number}
        write_ops_per_s: {type: number}
        read_p99_us: {type: number, nullable: true}
        write_p99_us: {type: number, nullable: true}
        attribution: {type: string, enum: [exact, partial]}
    VMWaitTail:
      type: object
      nullable: true
      description: single run-queue waits of the virtual CPUs since the feature was attached
      required: [waits, p99_us, longest_us]
      properties:
        waits: {type: integer}
        p99_us: {type: number}
        longest_us: {type: number}
    VMExits:
      type: object
      nullable: true
      description: what KVM counted in the last interval
      required: [exits_per_s, halts_per_s]
      properties:
        exits_per_s: {type: number}
        halts_per_s: {type: number}
    VMForecast:
      type: object
      required: [vm, name, cpu, hot_spots]
      properties:
        vm: {type: string}
        name: {type: string}
        cpu: {$ref: '#/components/schemas/Forecast'}
        memory: {$ref: '#/components/schemas/Forecast'}
        disk: {$ref: '#/components/schemas/Forecast'}
        network: {$ref: '#/components/schemas/Forecast'}
        hot_spots: {type: array, items: {type: string}}
        far: {$ref: '#/components/schemas/FarForecast'}
    FarForecast:
      type: object
      description: the forecast of the next day
      required: [from, cpu]
      properties:
        from: {type: string, format: date-time, description: when the first step begins}
        cpu: {$ref: '#/components/schemas/Forecast'}
        memory: {$ref: '#/components/schemas/Forecast'}
        disk: {$ref: '#/components/schemas/Forecast'}
        network: {$ref: '#/components/schemas/Forecast'}
    History:
      type: object
      required: [vm, name, step_s, points]
      properties:
        vm: {type: string}
        name: {type: string}
        step_s: {type: number}
        points: {type: array, items: {$ref: '#/components/schemas/HistoryPoint'}}
    HistoryPoint:
      type: object
      required: [at, cores, waited_cores]
      properties:
        at: {type: string, format: date-time}
        cores: {type: number, description: mean demand}
        waited_cores: {type: number, description: the part of it for which no core was free}
    ImportedHistory:
      type: object
      required: [signal, from, means]
      properties:
        signal: {type: string, description: as in the history but for cpu_wait, example: cpu_used}
        from: {type: string, format: date-time}
        means: {type: array, description: the mean of each five minutes; null where it is not known, items: {type: number, nullable: true}}
        peaks: {type: array, description: the peaks of the same steps; null where they are not known, items: {type: number, nullable: true}}
    ImportReply:
      type: object
      required: [vm, values]
      properties:
        vm: {type: string}
        values: {type: integer, description: how many of the values are known}
    Cluster:
      type: object
      required: [at, name, asked_by, pause, hosts]
      properties:
        at: {type: string, format: date-time}
        name: {type: string}
        asked_by: {type: string, description: the host that asked the others}
        pause: {$ref: '#/components/schemas/Pause'}
        problems: {type: array, items: {$ref: '#/components/schemas/HealthProblem'}}
        hosts: {type: array, items: {$ref: '#/components/schemas/ClusterHost'}}
        rolling: {$ref: '#/components/schemas/Rolling'}
    Timeline:
      type: object
      description: 'Timeline is the history of a VM on all its hosts, or that of a host'
      required: [id, name, is_host, cores, memory_mib, from, to, step_s, series, segments, migrations, missing]
      properties:
        id: {type: string}
        name: {type: string}
        is_host: {type: boolean}
        cores: {type: number, description: 'cores and memory_mib are the latest size of the VM, or the capacity of the host'}
        memory_mib: {type: number}
        from: {type: string, format: date-time}
        to: {type: string, format: date-time}
        step_s: {type: number}
        series: {type: array, items: {$ref: '#/components/schemas/Series'}, description: 'series has the metrics of which anything is stored'}
        segments: {type: array, items: {$ref: '#/components/schemas/Segment'}, description: 'segments cover the time from from to to, in order'}
        migrations: {type: array, items: {$ref: '#/components/schemas/PastMigration'}, description: 'migrations are the completed ones, oldest first'}
        missing: {type: array, items: {$ref: '#/components/schemas/SilentHost'}, description: 'missing are the hosts whose data is not included'}
    Series:
      type: object
      description: 'Series has one value for each step of a Timeline'
      required: [metric, mean, peak]
      properties:
        metric: {type: string}
        mean: {type: array, items: {type: number, nullable: true}}
        peak: {type: array, items: {type: number, nullable: true}, description: 'peak is the highest 95th percentile that is stored within the step; of used memory, the maximum'}
    Segment:
      type: object
      description: 'Segment is a run of steps with the same origin'
      required: [from, to, origin]
      properties:
        from: {type: string, format: date-time}
        to: {type: string, format: date-time}
        origin: {type: string, description: 'origin is measured, imported or none'}
        host: {type: string, description: 'host has measured most of each step'}
    PastMigration:
      type: object
      description: 'PastMigration is the short record of a migration that has ended'
      required: [vm, vm_name, from, to, started, ended, downtime_ms]
      properties:
        vm: {type: string}
        vm_name: {type: string}
        from: {type: string}
        to: {type: string}
        started: {type: string, format: date-time}
        ended: {type: string, format: date-time}
        purpose: {type: string, description: 'purpose is empty if headroom did not start the migration'}
        failed: {type: boolean}
        by_operator: {type: boolean}
        downtime_ms: {type: number, nullable: true}
        decision_id: {type: string}
        why: {type: string, description: 'why is the reason, as in Decision.Summary'}
    Consumers:
      type: object
      description: 'Consumers lists what each VM of the cluster has used in a period'
      required: [from, to, vms, missing]
      properties:
        from: {type: string, format: date-time}
        to: {type: string, format: date-time}
        vms: {type: array, items: {$ref: '#/components/schemas/Consumer'}, description: 'VMs are sorted by name'}
        missing: {type: array, items: {$ref: '#/components/schemas/SilentHost'}}
    LostTime:
      type: object
      description: 'LostTime is the share of its time that a VM loses to contention, from 0 to 1. A part that is not known is null'
      required: [total, cpu, memory, disk, network]
      properties:
        total: {type: number, description: 'the sum of the known parts, at most 1'}
        cpu: {type: number, nullable: true}
        memory: {type: number, nullable: true}
        disk: {type: number, nullable: true}
        network: {type: number, nullable: true}
    ResourcePool:
      type: object
      description: 'ResourcePool is one thing that the VMs of a host share: CPUs, memory, the IOPS or throughput of a storage, or one direction of an uplink'
      required: [resource, unit, capacity, source, own_use, demand]
      properties:
        resource: {type: string, description: 'cpu, memory, disk or network'}
        name: {type: string, description: 'that of the devices, or of the port with in or out'}
        unit: {type: string, description: 'cores, MiB, bytes/s or IOPS'}
        capacity: {type: number, nullable: true}
        source: {type: string, description: 'hardware, cgroup, port-speed, learned, configured or unknown'}
        expires_at: {type: string, format: date-time, description: 'when a learned capacity is forgotten'}
        threshold: {type: number, description: 'the load below the capacity from which VMs slow down'}
        own_use: {type: number, description: 'what the host itself uses'}
        demand: {type: number, description: 'what its VMs need'}
        contended: {type: boolean, description: 'VMs lose time to it'}
        shared: {type: boolean, description: 'other hosts use this storage too'}
    Rolling:
      type: object
      description: 'Rolling is the progress of a rolling maintenance. Its client conducts it, and only announces it to the agents'
      required: [id, operator, state, hosts]
      properties:
        id: {type: string}
        operator: {type: string}
        state: {type: string, description: 'running, stopped, finished or aborted'}
        updated_at: {type: string, format: date-time, description: 'when the agent last heard of it'}
        note: {type: string, description: 'what it waits for, or why it has stopped'}
        hosts: {type: array, items: {$ref: '#/components/schemas/RollingHost'}}
    RollingHost:
      type: object
      description: 'RollingHost is one host of a rolling maintenance'
      required: [name, stage]
      properties:
        name: {type: string}
        stage: {type: string, description: 'pending, draining, updating, recovering, returning, done or skipped'}
    Consumer:
      type: object
      description: 'Consumer has the means of one VM, over the time for which it has data'
      required: [id, name, hosts, vcpus, cpu_cores, peak_cpu_cores, wait_share, wait_core_seconds, worst_at, worst_wait_share, memory_mib, disk_bytes_per_s, network_bytes_per_s]
      properties:
        id: {type: string}
        name: {type: string}
        hosts: {type: array, items: {type: string}, description: 'hosts are those on which it ran, the latest one last'}
        vcpus: {type: integer}
        cpu_cores: {type: number}
        peak_cpu_cores: {type: number}
        wait_share: {type: number, nullable: true, description: 'wait_share is the share of its runnable time for which it waited for a CPU'}
        wait_core_seconds: {type: number}
        worst_at: {type: string, format: date-time, nullable: true, description: 'worst_at is the start of the step in which it waited most'}
        worst_wait_share: {type: number}
        memory_mib: {type: number, nullable: true, description: 'memory_mib is what the guest reports as used, or else its resident memory'}
        disk_bytes_per_s: {type: number, nullable: true}
        network_bytes_per_s: {type: number, nullable: true}
        loss: {$ref: '#/components/schemas/LostTime'}
    Diagnosis:
      type: object
      description: 'Diagnosis says why a VM was slow in a period'
      required: [vm, name, from, to, incidents, hosts, missing]
      properties:
        vm: {type: string}
        name: {type: string}
        from: {type: string, format: date-time}
        to: {type: string, format: date-time}
        incidents: {type: array, items: {$ref: '#/components/schemas/Incident'}, description: 'incidents has the most relevant one first. It is empty if the data shows no cause'}
        hosts: {type: array, items: {$ref: '#/components/schemas/DiagnosedHost'}, description: 'hosts are those that have measured the VM in the period'}
        missing: {type: array, items: {$ref: '#/components/schemas/SilentHost'}}
    Incident:
      type: object
      description: 'Incident is a time in which a VM was slowed down by one cause'
      required: [cause, host, from, to, affected_s, wait_share, used, limit, host_cores, consumers]
      properties:
        cause: {type: string, description: 'cause is noisy-neighbour, host-load, overload, own-limit, migration or unexplained'}
        resource: {type: string, description: 'resource is cpu, memory, disk or network, in cores, MiB or bytes per second. A migration has none'}
        host: {type: string}
        from: {type: string, format: date-time}
        to: {type: string, format: date-time}
        affected_s: {type: number, description: 'affected_s is how much of that time the VM was affected. The other figures are means over it'}
        wait_share: {type: number, description: 'wait_share is the share of its runnable time for which the VM waited for a CPU'}
        used: {type: number, description: 'used and limit are those of the VM if it was at its own limit, and else those of the host'}
        limit: {type: number}
        host_cores: {type: number, nullable: true, description: 'host_cores is what the host itself used; null: not measured'}
        consumers: {type: array, items: {$ref: '#/components/schemas/Neighbour'}, description: 'consumers are the VMs that caused the incident, then the largest others'}
        migration: {$ref: '#/components/schemas/PastMigration'}
        host_share: {type: number, description: 'the share of the host itself in the load on a disk or an uplink, if that is the cause'}
        lost_share: {type: number, description: 'the share of its time that the VM lost to the resource'}
        disk_latency_s: {type: number}
        shared: {type: boolean, description: 'its disks are on shared storage'}
        swap_in_bytes_per_s: {type: number, description: 'what the guest read from its own swap'}
    Neighbour:
      type: object
      description: 'Neighbour compares what a VM used of a resource with what is usual for it'
      required: [vm, name, resource, used, usual]
      properties:
        vm: {type: string}
        name: {type: string}
        resource: {type: string}
        used: {type: number}
        usual: {type: number, nullable: true, description: 'usual is the median of the preceding time without contention, or else of the week; null: not known'}
        is_new: {type: boolean, description: 'is_new is true if the VM had just started or arrived on the host'}
        is_cause: {type: boolean}
        iops: {type: number}
    DiagnosedHost:
      type: object
      description: 'DiagnosedHost is what one host has measured and decided in the period of a Diagnosis'
      required: [host, measured_s, cpu_cores, wait_share, vcpus, unusual, decisions]
      properties:
        host: {type: string}
        measured_s: {type: number}
        cpu_cores: {type: number, description: 'cpu_cores and wait_share are the means of the VM'}
        wait_share: {type: number}
        vcpus: {type: integer}
        unusual: {type: array, items: {$ref: '#/components/schemas/Neighbour'}, description: 'unusual lists the VMs with far more disk or network traffic than usual. That alone proves no cause'}
        decisions: {type: array, items: {$ref: '#/components/schemas/PastDecision'}, description: 'decisions are those during the host''s incidents, oldest first'}
        more_decisions: {type: boolean, description: 'more_decisions is true if some are not listed'}
        loss: {$ref: '#/components/schemas/LostTime'}
        overhead_cores: {type: number, description: 'the part of cpu_cores that the threads of QEMU itself used'}
    PastDecision:
      type: object
      description: 'PastDecision is the short record of a Decision'
      required: [id, at, summary]
      properties:
        id: {type: string}
        at: {type: string, format: date-time}
        summary: {type: string}
    ClusterPlan:
      type: object
      description: 'ClusterPlan is the sequence of migrations that mode auto would make in the cluster'
      required: [id, at, steps, hosts, missing]
      properties:
        id: {type: string, description: 'id is a hash of the steps; empty if there are none'}
        at: {type: string, format: date-time}
        steps: {type: array, items: {$ref: '#/components/schemas/PlanStep'}}
        hosts: {type: array, items: {$ref: '#/components/schemas/PlannedHost'}}
        missing: {type: array, items: {$ref: '#/components/schemas/SilentHost'}, description: 'missing hosts neither send nor receive a VM in the plan'}
        loses_failover: {type: string, description: 'loses_failover says which failure the cluster would no longer tolerate. Load balancing alone never causes that'}
        truncated: {type: boolean, description: 'truncated is true if the search has reached its limit of steps or time'}
    PlanName:
      type: object
      description: 'PlanName is a VM or a host of a plan'
      required: [id, name]
      properties:
        id: {type: string}
        name: {type: string}
    PlanMove:
      type: object
      description: 'PlanMove is what an operator approves'
      required: [vms, from, to, purpose]
      properties:
        vms: {type: array, items: {$ref: '#/components/schemas/PlanName'}, description: 'vms has several if they are an affinity group'}
        from: {$ref: '#/components/schemas/PlanName'}
        to: {$ref: '#/components/schemas/PlanName'}
        purpose: {type: string}
        for_vm: {type: string, description: 'for_vm is the ID of the VM for which this frees capacity, and for_host that of its host. Its step must follow'}
        for_host: {type: string}
    PlanStep:
      type: object
      description: 'PlanStep is a migration with its figures, which assume that the earlier steps are complete'
      required: [move, why, mode, gain_core_seconds, cost_core_seconds, bytes, copy_seconds, downtime_ms]
      properties:
        move: {$ref: '#/components/schemas/PlanMove'}
        why: {type: string}
        mode: {type: string, description: 'mode is that of the VM or its host. In mode auto it needs no approval'}
        gain_core_seconds: {type: number}
        cost_core_seconds: {type: number}
        bytes: {type: integer}
        copy_seconds: {type: number}
        downtime_ms: {type: number}
        advise_only: {type: string, description: 'advise_only is why headroom cannot make this migration itself; empty: it can'}
    PlannedHost:
      type: object
      description: 'PlannedHost is a host before the first step of a plan and after the last'
      required: [name, before, after]
      properties:
        name: {type: string}
        before: {$ref: '#/components/schemas/PlannedLoad'}
        after: {$ref: '#/components/schemas/PlannedLoad'}
        note: {type: string, description: 'note says why the host sends or takes no VMs, or what the plan leaves unsolved there'}
    PlannedLoad:
      type: object
      description: 'PlannedLoad has a host''s allocated memory and present CPU demand, as shares of its capacity for VMs. They are null if the host lacks data'
      required: [vms, memory, cpu]
      properties:
        vms: {type: integer}
        memory: {type: number, nullable: true}
        cpu: {type: number, nullable: true}
    StepResult:
      type: object
      description: 'StepResult is the answer to the approval of a step'
      required: [state, at]
      properties:
        state: {type: string, enum: [started, busy, dropped]}
        reason: {type: string}
        at: {type: string, format: date-time, description: 'at is when the source began its check, by its own clock'}
    PlanMoveList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/PlanMove'}}
        next: {$ref: '#/components/schemas/Next'}
    Assessment:
      type: object
      description: 'Assessment is the part of a ClusterReport that is computed from the history of all hosts together'
      required: [migrations, advice, plan, plan_benefit, benefit, balance, waited, sized_vms, running_vms, oversized, growing, trend, missing]
      properties:
        migrations: {type: array, items: {$ref: '#/components/schemas/PastMigration'}, description: 'migrations are those of the period, newest first'}
        advice: {type: array, items: {$ref: '#/components/schemas/Advice'}, description: 'advice has each VM and purpose once, standing advice first'}
        plan: {nullable: true, allOf: [{$ref: '#/components/schemas/ClusterPlan'}], description: 'plan is null if plan_problem says why it cannot be computed'}
        plan_problem: {type: string}
        plan_benefit: {nullable: true, allOf: [{$ref: '#/components/schemas/Benefit'}], description: 'plan_benefit compares the period with the placement after the plan. It is null if no step awaits an operator, or if the history of an involved host is missing'}
        benefit: {nullable: true, allOf: [{$ref: '#/components/schemas/Benefit'}], description: 'benefit is null if headroom has migrated no VM, or if the history of an involved host is missing'}
        balance: {type: array, items: {$ref: '#/components/schemas/HostBalance'}}
        waited: {type: array, items: {$ref: '#/components/schemas/Consumer'}, description: 'waited lists the VMs with a noticeable CPU wait, the one with most first'}
        sized_vms: {type: integer, description: 'sized_vms counts the running VMs that have enough history to judge their size'}
        running_vms: {type: integer}
        oversized: {type: array, items: {$ref: '#/components/schemas/OversizedVM'}}
        growing: {type: array, items: {$ref: '#/components/schemas/GrowingVM'}}
        trend: {nullable: true, allOf: [{$ref: '#/components/schemas/MemoryTrend'}], description: 'trend is null with less than a week of history, or if a host is missing'}
        missing: {type: array, items: {$ref: '#/components/schemas/SilentHost'}}
        slowed: {type: array, items: {$ref: '#/components/schemas/Consumer'}, description: 'the VMs that lost a noticeable share of their time to any resource, the one with most first'}
    Advice:
      type: object
      description: 'Advice sums up the decisions that recommended migrating one VM for one purpose'
      required: [vm, vm_name, from, to, purpose, state, first, last, decision_id, why]
      properties:
        vm: {type: string}
        vm_name: {type: string}
        from: {type: string}
        to: {type: string}
        purpose: {type: string}
        state: {type: string, description: 'state is standing, applied, rejected or withdrawn'}
        first: {type: string, format: date-time}
        last: {type: string, format: date-time}
        decision_id: {type: string}
        why: {type: string}
    Benefit:
      type: object
      description: 'Benefit compares the CPU contention of a period with that of the placement without headroom''s migrations. Both are estimated in the same way, from the measured demand'
      required: [without_core_seconds, with_core_seconds, saved_core_seconds]
      properties:
        without_core_seconds: {type: number}
        with_core_seconds: {type: number}
        saved_core_seconds: {type: number, description: 'saved_core_seconds is their difference. It is negative if the migrations did harm'}
    HostBalance:
      type: object
      description: 'HostBalance has the load of a host, as shares of its capacity. The figures "before" are those of the placement without headroom''s migrations, and null if there is no Benefit'
      required: [host, memory, memory_before, peak_cpu, peak_cpu_before]
      properties:
        host: {type: string}
        memory: {type: number, description: 'memory is the share that is allocated now'}
        memory_before: {type: number, nullable: true}
        peak_cpu: {type: number, nullable: true, description: 'peak_cpu is the highest mean demand of a step (5 minutes for up to 31 days), since the first migration if there is a Benefit'}
        peak_cpu_before: {type: number, nullable: true}
    OversizedVM:
      type: object
      description: 'OversizedVM could do with half of its vCPUs or memory, or less. A suggestion that equals the size is no change'
      required: [vm, name, days, vcpus, peak_cpu_cores, suggested_vcpus, memory_mib, peak_memory_mib, suggested_memory_mib]
      properties:
        vm: {type: string}
        name: {type: string}
        days: {type: number}
        vcpus: {type: integer}
        peak_cpu_cores: {type: number}
        suggested_vcpus: {type: integer}
        memory_mib: {type: number}
        peak_memory_mib: {type: number, nullable: true}
        suggested_memory_mib: {type: number}
    GrowingVM:
      type: object
      description: 'GrowingVM is a VM whose guest will use all its memory if the trend continues'
      required: [vm, name, memory_mib, mib_per_day, full_at]
      properties:
        vm: {type: string}
        name: {type: string}
        memory_mib: {type: number}
        mib_per_day: {type: number}
        full_at: {type: string, format: date-time}
    MemoryTrend:
      type: object
      description: 'MemoryTrend is the growth of the memory that is allocated to running VMs in the cluster'
      required: [days, allocated_mib, capacity_mib, failover_mib, mib_per_day, horizon_days, full_at, failover_at]
      properties:
        days: {type: integer}
        allocated_mib: {type: number}
        capacity_mib: {type: number}
        failover_mib: {type: number, description: 'failover_mib is the capacity without the largest host'}
        mib_per_day: {type: number, description: 'mib_per_day is 0 if there is no steady growth'}
        horizon_days: {type: integer, description: 'horizon_days is how far ahead the trend is followed. The times are null if they lie beyond it, or have passed'}
        full_at: {type: string, format: date-time, nullable: true}
        failover_at: {type: string, format: date-time, nullable: true}
    ClusterReport:
      type: object
      required: [at, from, name, hosts]
      properties:
        at: {type: string, format: date-time}
        from: {type: string, format: date-time}
        name: {type: string}
        hosts: {type: array, items: {$ref: '#/components/schemas/HostReport'}}
        assessment: {$ref: '#/components/schemas/Assessment'}
    HostReport:
      type: object
      required: [name, report]
      properties:
        name: {type: string}
        problem: {type: string, description: why there is no report}
        is_asleep: {type: boolean, description: the report is missing because the host sleeps}
        report: {nullable: true, allOf: [{$ref: '#/components/schemas/Report'}]}
    Report:
      type: object
      description: 'What happened on one host. Contention is demand for cores that the host could not serve'
      required: [at, from, mode, measured_from, measured_s, contention_core_seconds, advised, moved, moves]
      properties:
        at: {type: string, format: date-time}
        from: {type: string, format: date-time}
        mode: {type: string}
        measured_from: {type: string, format: date-time, nullable: true}
        measured_s: {type: number, description: how long the agent measured since then}
        contention_core_seconds: {type: number}
        earlier: {$ref: '#/components/schemas/EarlierUse'}
        foreseen: {$ref: '#/components/schemas/Contention'}
        advised: {$ref: '#/components/schemas/MoveSum'}
        moved: {$ref: '#/components/schemas/MoveSum'}
        moves: {type: array, items: {$ref: '#/components/schemas/ReportedMove'}, description: 'the latest, newest first'}
    EarlierUse:
      type: object
      description: 'The CPU that the present VMs of a host used together before its agent measured, for example from imported history'
      required: [from, peak_at, peak_cores, usable_cores, full_s]
      properties:
        from: {type: string, format: date-time}
        peak_at: {type: string, format: date-time}
        peak_cores: {type: number}
        usable_cores: {type: number, description: of the host now}
        full_s: {type: number, description: for how long they used so much that the host may move VMs away}
    MoveSum:
      type: object
      required: [moves, failed, measured, predicted_core_seconds, avoided_core_seconds, contention_core_seconds]
      properties:
        moves: {type: integer}
        failed: {type: integer}
        measured: {type: integer, description: the number of migrations that the other figures cover}
        predicted_core_seconds: {type: number}
        avoided_core_seconds: {type: number}
        contention_core_seconds: {type: number, description: contention while migrations were advised}
    ReportedMove:
      type: object
      required: [at, result, decision_id, vm, vm_name, to, predicted_core_seconds, avoided_core_seconds]
      properties:
        at: {type: string, format: date-time}
        result: {type: string, enum: [advised, moved, failed]}
        decision_id: {type: string}
        vm: {type: string}
        vm_name: {type: string}
        to: {type: string}
        predicted_core_seconds: {type: number, nullable: true}
        avoided_core_seconds: {type: number, nullable: true}
    ClusterHost:
      type: object
      required: [id, name, status, self, overview]
      properties:
        id: {type: string}
        name: {type: string}
        status: {type: string, description: 'by gossip: alive, leaving, left or failed; or asleep, as the host has said itself'}
        self: {type: boolean}
        problem: {type: string, description: why there is no overview}
        overview: {nullable: true, allOf: [{$ref: '#/components/schemas/Overview'}]}
        sleep: {$ref: '#/components/schemas/Sleeper'}
        state: {$ref: '#/components/schemas/HostState'}
    Overview:
      type: object
      required: [at, version, mode, simulated, not_ready, draining, cpu_cores, usable_cores, high_cores, demand_cores, wait_cores, memory_mib, memory_free_mib, contention, past, soon, day, slots, vms, vm_count, planned, waiting, decision, migrations]
      properties:
        at: {type: string, format: date-time}
        version: {type: string}
        mode: {type: string}
        simulated: {type: boolean}
        not_ready: {type: array, items: {type: string}, description: 'why the host plans nothing; empty: it plans'}
        empty_by: {type: string, format: date-time, description: the time of a drain that is planned and has not begun}
        draining: {type: boolean}
        offline_guests: {type: array, items: {type: string}, description: names of shut-off guests and containers}
        for_sleep: {type: boolean, description: it is draining in order to sleep}
        cpu_cores: {type: number}
        usable_cores: {type: number, description: that VMs may use}
        high_cores: {type: number, description: above this demand the host moves VMs away}
        demand_cores: {type: number}
        wait_cores: {type: number}
        memory_mib: {type: number}
        memory_free_mib: {type: number}
        memory_use: {$ref: '#/components/schemas/MemoryUse'}
        contention: {nullable: true, allOf: [{$ref: '#/components/schemas/Contention'}]}
        past: {$ref: '#/components/schemas/Curve'}
        soon: {$ref: '#/components/schemas/Curve'}
        day: {$ref: '#/components/schemas/Curve'}
        slots: {type: array, items: {$ref: '#/components/schemas/Slot'}}
        vms: {type: array, items: {$ref: '#/components/schemas/OverviewVM'}, description: those with the greatest demand}
        vm_count: {type: integer}
        planned: {type: array, items: {$ref: '#/components/schemas/PlannedMove'}}
        waiting: {type: array, items: {$ref: '#/components/schemas/Decision'}, description: decisions that wait for an operator}
        decision: {nullable: true, allOf: [{$ref: '#/components/schemas/Decision'}]}
        migrations: {type: array, items: {$ref: '#/components/schemas/Migration'}, description: 'from this host: those that run, and the latest that have ended'}
        state: {$ref: '#/components/schemas/HostState'}
        resources: {type: array, items: {$ref: '#/components/schemas/ResourcePool'}, description: 'resources has the bottleneck of each resource'}
    Contention:
      type: object
      required: [at, probability]
      properties:
        resource: {type: string, description: 'what runs short: cpu, memory, disk or network'}
        at: {type: string, format: date-time}
        probability: {type: number}
    Curve:
      type: object
      required: [from, step_s, cores]
      properties:
        from: {type: string, format: date-time}
        step_s: {type: number}
        cores: {type: array, items: {type: number, nullable: true}, description: 'mean, or median of a forecast; null: not known'}
        p90_cores: {type: array, items: {type: number, nullable: true}}
    OverviewVM:
      type: object
      required: [id, name, state, vcpus, memory_mib, demand_cores, peak_p90_cores]
      properties:
        id: {type: string, description: UUID}
        name: {type: string}
        state: {type: string}
        vcpus: {type: integer}
        memory_mib: {type: number}
        rss_mib: {type: number, description: Resident memory on the host; absent if that is not known}
        demand_cores: {type: number, nullable: true}
        peak_p90_cores: {type: number, nullable: true}
        wait_cores: {type: number}
        loss: {$ref: '#/components/schemas/LostTime'}
    MemoryUse:
      type: object
      description: How much of a host's memory is in use once its migrations have ended, without huge pages. Older agents do not report it.
      required: [usable_mib, allocated_mib, overcommit]
      properties:
        usable_mib: {type: number, description: Memory usable by VMs}
        allocated_mib: {type: number, description: Memory allocated to VMs and reservations}
        overcommit: {type: number, description: How many times usable_mib may be allocated}
    Slot:
      type: object
      required: [class, vcpu, memory_mib, free, probability, until]
      properties:
        class: {type: string}
        vcpu: {type: number}
        memory_mib: {type: number}
        free: {type: integer}
        probability: {type: number}
        until: {type: string, format: date-time}
        careful: {type: integer, description: the count for VMs that keep all their virtual CPUs busy}
        measured: {type: boolean, description: free is for VMs that behave like those of the cluster; else it is the careful count}
        why: {type: string}
    HostState:
      type: object
      required: [presence, admission]
      properties:
        presence: {type: string, description: 'alive, unreachable, maintenance, asleep, waking, departed or replaced'}
        admission: {type: string, description: 'open, cordoned or draining'}
        reason: {type: string, description: for the cordon or the drain}
    Member:
      type: object
      required: [id, name, addr, rpc_addr, status, self, draining, free_slots, pressure, incoming, digest_age_s, rtt_ms]
      properties:
        id: {type: string}
        name: {type: string}
        addr: {type: string}
        rpc_addr: {type: string}
        status: {type: string, description: 'alive, leaving, left, failed or asleep; alone without a cluster'}
        self: {type: boolean}
        draining: {type: boolean}
        zone: {type: string}
        free_slots: {type: object, additionalProperties: {type: integer}}
        pressure: {type: number, nullable: true}
        incoming: {type: integer}
        digest_age_s: {type: number, nullable: true}
        rtt_ms: {type: number, nullable: true}
        state: {$ref: '#/components/schemas/HostState'}
    Offer:
      type: object
      required: [at, direction, peer, vm, accepts, free_cores, free_memory_mib, gain_core_seconds, cost_core_seconds]
      properties:
        at: {type: string, format: date-time}
        direction: {type: string}
        peer: {type: string}
        vm: {type: string}
        accepts: {type: boolean}
        reason: {type: string}
        free_cores: {type: number}
        free_memory_mib: {type: number}
        gain_core_seconds: {type: number, nullable: true}
        cost_core_seconds: {type: number, nullable: true}
    Order:
      type: object
      required: [id, at, order, user, pid]
      properties:
        id: {type: string}
        at: {type: string, format: date-time}
        order: {type: string, description: 'such as migrate, drain, undrain, pause, resume, approve, reject, override, sleep or wake'}
        target: {type: string, description: 'VM, decision or host'}
        details: {type: object, description: the arguments of the command}
        from: {type: string, description: address of an operator on another machine}
        user: {type: string, description: 'owner of the process that sent the command, as the kernel says, or the name in the certificate of that operator'}
        login_user: {type: string, description: 'who had logged in, for instance before sudo'}
        program: {type: string}
        pid: {type: integer}
        error: {type: string, description: why the command was refused}
    Decision:
      type: object
      required: [id, at, action, reason, repeats, last_at, predicted_contention_at, gain_core_seconds, cost_core_seconds, considered, expires_at]
      properties:
        id: {type: string}
        at: {type: string, format: date-time}
        action: {type: string, description: 'stay, plan, move, advise, wait-approval, frozen or stuck'}
        vm: {type: string}
        vm_name: {type: string}
        from: {type: string}
        to: {type: string}
        reason: {type: string}
        repeats: {type: integer}
        last_at: {type: string, format: date-time}
        predicted_contention_at: {type: string, format: date-time, nullable: true}
        purpose: {type: string, description: 'the cause of the migration: manual, drain, sleep, return, follow, rule, memory, contention, make-room or balance'}
        resource: {type: string, description: 'what runs short: cpu, memory, disk or network'}
        gain_core_seconds: {type: number, nullable: true}
        cost_core_seconds: {type: number, nullable: true}
        considered: {type: array, items: {$ref: '#/components/schemas/Considered'}}
        counterfactual: {type: string}
        outcome: {type: string}
        expires_at: {type: string, format: date-time, nullable: true, description: until when a decision that waits for approval may be answered}
        answer: {type: string, description: 'approved or rejected by an operator'}
        record: {}
        summary: {type: string, description: the decision in one sentence}
    Migration:
      type: object
      required: [id, vm, vm_name, attempt, from, to, role, phase, cause, started, ended, negotiate_ms, copy_s, blackout_ms, predicted_copy_s, predicted_blackout_ms, lead_s, predicted_contention_at, progress_percent, effect]
      properties:
        id: {type: string}
        vm: {type: string}
        vm_name: {type: string}
        attempt: {type: integer}
        from: {type: string}
        to: {type: string}
        role: {type: string}
        phase: {type: string}
        outcome: {type: string}
        reason: {type: string}
        cause: {type: string}
        started: {type: string, format: date-time}
        ended: {type: string, format: date-time, nullable: true}
        method: {type: string, description: 'at the source: offline or restart; absent for a live migration'}
        cancelled: {type: boolean, description: 'at the source: the outcome is aborted because an operator has cancelled it'}
        negotiate_ms: {type: number, nullable: true}
        copy_s: {type: number, nullable: true}
        blackout_ms: {type: number, nullable: true}
        predicted_copy_s: {type: number, nullable: true}
        predicted_blackout_ms: {type: number, nullable: true}
        lead_s: {type: number, nullable: true}
        predicted_contention_at: {type: string, format: date-time, nullable: true}
        purpose: {type: string, description: 'the cause of the migration: manual, drain, sleep, return, follow, rule, memory, contention, make-room or balance'}
        moved_back: {type: boolean, description: the manager has undone the migration at once}
        resource: {type: string, description: 'what runs short: cpu, memory, disk or network'}
        progress_percent: {type: number, nullable: true}
        speed_bytes_per_s: {type: number, description: "of the copy: at present, and its mean once it has ended"}
        decision_id: {type: string}
        why: {type: string, description: the reason of the decision}
        effect: {nullable: true, allOf: [{$ref: '#/components/schemas/Outcome'}]}
        summary: {type: string, description: the reason as in the summary of its decision}
    Event:
      type: object
      required: [id, at, kind, text]
      properties:
        id: {type: string}
        at: {type: string, format: date-time}
        kind: {type: string}
        host: {type: string}
        vm: {type: string}
        vm_name: {type: string, description: with an announcement of a migration}
        text: {type: string}
        detail: {}
    Drain:
      type: object
      required: [draining, since, vms, known, outgoing, arriving]
      properties:
        draining: {type: boolean}
        since: {type: string, format: date-time, nullable: true}
        reason: {type: string}
        with_disks: {type: boolean, description: VMs migrate with their local disks}
        vms: {type: integer}
        known: {type: boolean, description: the hypervisor has listed its VMs}
        outgoing: {type: integer}
        arriving: {type: integer}
        offline_guests: {type: integer, description: shut-off guests and containers that the drain has yet to move}
        quorum: {$ref: '#/components/schemas/QuorumCheck'}
        lost_vms: {type: string, description: comma-separated VMs that the drain has lost}
        awaited_hosts: {type: string, description: comma-separated hosts that are being woken for the quorum; the drain is not complete until they are awake}
        note: {type: string}
        empty_by: {type: string, format: date-time, description: of a drain that is planned and has not begun}
        begins_at: {type: string, format: date-time}
        due: {type: string, format: date-time, description: when a planned drain that has begun is to have ended}
        forced: {type: boolean}
        for_s: {type: number}
        for_sleep: {type: boolean, description: the host empties itself in order to sleep}
        warning: {type: string, description: 'why a planned drain is not expected to empty the host; only in the response to the drain request'}
        advice: {type: string, description: what else the platform needs before the host is rebooted}
        others: {$ref: "#/components/schemas/OtherGuests"}
    QuorumCheck:
      type: object
      required: [checked]
      properties:
        checked: {type: boolean}
        risk: {type: string, description: why the host must not go offline}
    RebootStatus:
      type: object
      properties:
        pending: {type: string, description: the evidence that the host is about to reboot}
    OtherGuests:
      type: object
      description: the guests that a drain does not move
      properties:
        running: {type: array, items: {$ref: "#/components/schemas/OtherGuest"}, description: the host is not empty while it has one}
        shut_off: {type: array, items: {$ref: "#/components/schemas/OtherGuest"}}
    OtherGuest:
      type: object
      required: [name, kind, advice]
      properties:
        name: {type: string}
        kind: {type: string, enum: [container, unseen, shut off]}
        advice: {type: string, description: "the platform's command that moves it, with HOST for the destination, or what else to do"}
    Mode:
      type: object
      required: [mode, configured, locked]
      properties:
        mode: {type: string, description: the mode in effect}
        configured: {type: string, description: agent.mode}
        locked: {type: boolean, description: agent.lock_mode}
    ModeRequest:
      type: object
      additionalProperties: false
      required: [mode]
      properties:
        mode: {type: string, enum: [advise, approve, auto, reset]}
    Cordon:
      type: object
      required: [cordoned]
      properties:
        cordoned: {type: boolean}
        reason: {type: string}
    CordonRequest:
      type: object
      additionalProperties: false
      required: [reason]
      properties:
        reason: {type: string}
    DrainRequest:
      type: object
      additionalProperties: false
      required: [reason]
      properties:
        reason: {type: string}
        with_disks: {type: boolean, description: also migrate VMs with their local disks}
        delete_source: {type: boolean, description: delete the old images as soon as their copies are confirmed}
        offline: {type: boolean, description: also move the guests that are shut off}
        restart_containers: {type: boolean, description: 'also move running containers, each with a restart'}
        allow_throttling: {type: boolean, description: let the hypervisor slow down the CPUs of busy VMs}
        max_downtime_ms: {type: number, description: how long a busy VM may be paused}
        empty_by: {type: string, format: date-time, description: schedule the drain so that the host is empty by this time}
        force: {type: boolean, description: 'fill other hosts to their limit, and suspend anti-affinity until the VMs return'}
        for_s: {type: number, maximum: 604800, description: the expected duration of the maintenance}
    Power:
      type: object
      required: [state, may_sleep, trial, sleepers]
      properties:
        state: {type: string, description: 'awake, emptying or switching off'}
        may_sleep: {type: boolean, description: the setting power.may_sleep}
        why_awake: {type: string, description: 'why this host does not go to sleep by itself; missing: it does, or that has not been evaluated yet'}
        is_advised: {type: boolean, description: 'the host could sleep, but its mode requires a command from an operator'}
        trial: {nullable: true, description: null until another host has woken it once, allOf: [{$ref: '#/components/schemas/PassedTrial'}]}
        sleepers: {type: array, items: {$ref: '#/components/schemas/Sleeper'}, description: sorted by name}
    PassedTrial:
      type: object
      required: [at, boot_s]
      properties:
        at: {type: string, format: date-time}
        boot_s: {type: number, description: from the first attempt to wake it until its agent answered}
    Sleeper:
      type: object
      description: a host that has powered itself off
      required: [id, name, since, wakes_itself_at, waking_since]
      properties:
        id: {type: string}
        name: {type: string}
        since: {type: string, format: date-time}
        wakes_itself_at: {type: string, format: date-time, description: when its RTC alarm starts it at the latest}
        waking_since: {type: string, format: date-time, nullable: true, description: 'when the others began to wake it; null: they do not'}
        reason: {type: string, description: why they wake it}
        problem: {type: string, description: it has not come back when it should have}
        shut_off: {type: array, items: {type: string}, description: 'guests that are defined on it, and cannot be started meanwhile'}
    SleepRequest:
      type: object
      additionalProperties: false
      properties:
        is_trial: {type: boolean, description: run the wake test in which the others wake it at once; a host sleeps only after it has passed that}
    Farewell:
      type: object
      required: [silent]
      properties:
        silent: {type: array, items: {$ref: '#/components/schemas/SilentHost'}, description: the hosts that could not be notified}
    SilentHost:
      type: object
      required: [host, problem]
      properties:
        host: {type: string}
        problem: {type: string}
        reason: {type: string, description: 'asleep, maintenance, unreachable, timed_out, too_old or refused'}
    PlaceRequest:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, description: 'several VMs are called NAME-1, NAME-2 and so on'}
        count: {type: integer}
        vcpus: {type: integer}
        memory_mib: {type: number}
        like: {type: string, description: 'a running VM with the same size, networks, pools and demand'}
        xml: {type: string, description: 'the definition of the domain; the other fields overrule it'}
        rules: {type: array, items: {$ref: '#/components/schemas/Rule'}}
        all_hosts: {type: boolean, description: refuse the request while a host is unreachable}
        reserve_s: {type: number, description: 'for how long the slots are held, 3600 at most; 0: none is held'}
    Placements:
      type: object
      required: [vcpus, memory_mib, examples, vms, silent]
      properties:
        vcpus: {type: integer}
        memory_mib: {type: number}
        examples: {type: integer, description: 'the number of VMs from which the demand was estimated; 0: the VM is assumed to keep all its virtual CPUs busy'}
        vms: {type: array, items: {$ref: '#/components/schemas/Placement'}}
        silent: {type: array, items: {$ref: '#/components/schemas/SilentHost'}}
        notes: {type: array, items: {type: string}, description: the assumptions behind the result}
    Placement:
      type: object
      required: [name, best, runners_up, refused, held_until]
      properties:
        name: {type: string}
        best: {$ref: '#/components/schemas/HostChoice'}
        runners_up: {type: array, items: {$ref: '#/components/schemas/HostChoice'}}
        refused: {type: array, items: {$ref: '#/components/schemas/HostRefusal'}, description: 'the first few'}
        held_until: {type: string, format: date-time, nullable: true}
    HostChoice:
      type: object
      required: [host, reason, risk_core_seconds, peak_share, memory_left_mib]
      properties:
        host: {type: string}
        reason: {type: string}
        risk_core_seconds: {type: number, description: 'that the VM adds'}
        peak_share: {type: number, description: 'the most of its scarcest resource that the host needs within a week, with the VM'}
        memory_left_mib: {type: number}
        lacks: {type: string, description: 'what the host would be short of for more than 1 % of the time'}
    HostRefusal:
      type: object
      required: [host, reason]
      properties:
        host: {type: string}
        reason: {type: string}
    ReserveRequest:
      type: object
      additionalProperties: false
      required: [name, until]
      properties:
        name: {type: string}
        vm: {type: string, description: 'a VM of this host that will need this total of cores; without it the host keeps them free'}
        cores: {type: number}
        memory_mib: {type: number}
        from: {type: string, format: date-time, nullable: true}
        until: {type: string, format: date-time}
        reason: {type: string}
    Reservation:
      type: object
      required: [name, kind, host, cores, memory_mib, from, until, ordered_on]
      properties:
        name: {type: string}
        kind: {type: string, description: 'slot (for a new VM), host, vm, or drain (for a VM that a drain is going to send)'}
        host: {type: string}
        vm: {type: string}
        cores: {type: number}
        memory_mib: {type: number}
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        ordered_on: {type: string}
        reason: {type: string}
        problem: {type: string, description: 'why it has no effect now'}
    Reservations:
      type: object
      required: [items, silent]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/Reservation'}}
        silent: {type: array, items: {$ref: '#/components/schemas/SilentHost'}}
    Capacity:
      type: object
      required: [at, fits, hosts, zones, more, young_vms, silent]
      properties:
        at: {type: string, format: date-time}
        fits: {type: boolean, description: 'the cluster can tolerate the failure of any single host, and all hosts are reachable'}
        hosts: {type: array, items: {$ref: '#/components/schemas/Loss'}}
        zones: {type: array, items: {$ref: '#/components/schemas/Loss'}}
        more: {type: array, items: {$ref: '#/components/schemas/MoreVMs'}}
        young_vms: {type: integer, description: 'VMs that were measured for less than a week'}
        silent: {type: array, items: {$ref: '#/components/schemas/SilentHost'}}
        other_guests: {type: integer, description: 'containers and unmanaged VMs, which the check does not cover'}
        notes: {type: array, items: {type: string}, description: the assumptions behind the result}
        surplus: {$ref: '#/components/schemas/Surplus'}
    Surplus:
      type: object
      description: the hosts that could be powered off while keeping N+1; missing while a host is unreachable, takes no VMs or is to be drained, and with more than 64 hosts
      required: [always, daily, host_hours, limit]
      properties:
        always: {type: array, items: {type: string}, description: could be off for the whole week}
        daily: {type: array, items: {type: string}, description: could be off too for a time of each day}
        from: {type: string, format: date-time, description: when that time next begins}
        lasts_s: {type: number}
        host_hours: {type: number, description: 'for how long they would be off in a week, all together'}
        limit: {type: string, description: 'what keeps one more host on: cpu, memory, disk, network, rules or hosts; empty if the search has given up'}
        asleep: {type: array, items: {type: string}, description: 'are off already; the other fields leave them out'}
    Loss:
      type: object
      required: [name, fits, vms, scarcest, share, homeless]
      properties:
        name: {type: string}
        fits: {type: boolean}
        vms: {type: integer}
        scarcest: {type: string, description: 'what runs out first: cpu, memory, disk, network, rules or hosts'}
        share: {type: number, nullable: true, description: 'how much of that resource the VMs need for 99 % of the time, of what the other hosts have together'}
        homeless: {type: array, items: {$ref: '#/components/schemas/HomelessVM'}}
        during: {type: array, items: {type: string}, description: the other hosts that are drained at the worst time of the week}
        drain: {$ref: '#/components/schemas/DrainVerdict'}
    DrainVerdict:
      type: object
      description: what a drain of the host would do now; missing for a zone, and with more than 64 hosts
      required: [empties, staying]
      properties:
        empties: {type: boolean}
        staying: {type: array, items: {$ref: '#/components/schemas/HomelessVM'}}
    HomelessVM:
      type: object
      required: [vm, name, reason]
      properties:
        vm: {type: string}
        name: {type: string}
        reason: {type: string}
        is_bound: {type: boolean, description: the VM cannot fail over regardless of capacity}
    MoreVMs:
      type: object
      required: [class, vcpu, memory_mib, without_host, without_zone]
      properties:
        class: {type: string}
        vcpu: {type: number}
        memory_mib: {type: number}
        without_host: {type: integer, description: 'how many more fit without losing N+1'}
        without_zone: {type: integer, nullable: true, description: 'the same for any zone; null without zones'}
    DrainPlan:
      type: object
      required: [fits, moves, takes_s, frozen, for_s, now, best, silent]
      properties:
        fits: {type: boolean, description: 'all VMs can leave, and no other guest runs'}
        moves: {type: array, items: {$ref: '#/components/schemas/DrainMove'}}
        takes_s: {type: number}
        frozen: {type: array, items: {type: string}, description: 'why no VM would leave at the moment'}
        for_s: {type: number}
        now: {$ref: '#/components/schemas/DrainWindow'}
        best: {$ref: '#/components/schemas/DrainWindow'}
        silent: {type: array, items: {$ref: '#/components/schemas/SilentHost'}}
        forced: {type: boolean}
        quorum: {$ref: '#/components/schemas/QuorumCheck'}
        more_with_force: {type: integer, description: how many VMs only a forced drain would move}
        during: {type: array, items: {type: string}, description: the other hosts that are drained meanwhile}
        others: {$ref: '#/components/schemas/OtherGuests'}
        notes: {type: array, items: {type: string}, description: the assumptions behind the result}
    DrainMove:
      type: object
      required: [vm, name, copy_s]
      properties:
        vm: {type: string}
        name: {type: string}
        to: {type: string}
        copy_s: {type: number, nullable: true}
        reason: {type: string, description: 'why it would stay'}
        method: {type: string, enum: [offline, restart], description: absent for a live migration}
        note: {type: string, description: 'side effects of the migration'}
    DrainWindow:
      type: object
      required: [from, contention_core_seconds, peak_share]
      properties:
        from: {type: string, format: date-time}
        contention_core_seconds: {type: number, description: 'that the VMs add on the hosts that get them'}
        peak_share: {type: number, description: 'of the fullest of these hosts'}
    Return:
      type: object
      required: [running, vms]
      properties:
        running: {type: boolean}
        vms: {type: array, items: {$ref: '#/components/schemas/ReturningVM'}}
    ReturningVM:
      type: object
      required: [vm, name, host, state]
      properties:
        vm: {type: string}
        name: {type: string}
        host: {type: string, description: 'where it went'}
        state: {type: string, enum: [waits, moves, returned, advised, stays]}
        reason: {type: string}
    Pause:
      type: object
      required: [paused, version, since, until, hosts, aware]
      properties:
        paused: {type: boolean}
        version: {type: integer}
        host: {type: string}
        reason: {type: string}
        since: {type: string, format: date-time, nullable: true}
        until: {type: string, format: date-time, nullable: true, description: 'null: until an operator resumes'}
        hosts: {type: integer, description: hosts that are alive}
        aware: {type: integer, description: how many of them have received this command}
        why: {type: string, description: why no migration may begin on this host now}
    PauseRequest:
      type: object
      additionalProperties: false
      required: [reason, for_s]
      properties:
        reason: {type: string}
        for_s: {type: number, minimum: 0, maximum: 31536000, description: '0: until an operator resumes'}
    AnswerReply:
      type: object
      required: [decision, vm, vm_name, approved, until]
      properties:
        decision: {type: string}
        vm: {type: string}
        vm_name: {type: string}
        approved: {type: boolean}
        until: {type: string, format: date-time}
        to: {type: string, description: 'if advice was applied, the destination of the migration that has started'}
    Plan:
      type: object
      required: [at, planned, decision, text, learned]
      properties:
        at: {type: string, format: date-time}
        planned: {type: array, items: {$ref: '#/components/schemas/PlannedMove'}, description: 'migrations that start later, the next one first'}
        decision: {$ref: '#/components/schemas/Decision'}
        text: {type: array, items: {type: string}}
        learned: {$ref: '#/components/schemas/Learned'}
    PlannedMove:
      type: object
      required: [vm, vm_name, start_at, contention_at, probability, gain_core_seconds, cost_core_seconds, copy_seconds]
      properties:
        vm: {type: string, description: UUID}
        vm_name: {type: string}
        to: {type: string, description: 'a host that has capacity; another one can be chosen when the migration starts'}
        start_at: {type: string, format: date-time}
        contention_at: {type: string, format: date-time, description: when contention would begin without the migration}
        resource: {type: string, description: 'what runs short: cpu, memory, disk or network'}
        probability: {type: number, description: that demand exceeds capacity then}
        gain_core_seconds: {type: number}
        cost_core_seconds: {type: number}
        copy_seconds: {type: number}
    Explanation:
      type: object
      required: [decision, text, deciding_factor, outcome, outcome_due, learned]
      properties:
        decision: {$ref: '#/components/schemas/Decision'}
        vm: {type: string}
        text: {type: array, items: {type: string}}
        deciding_factor: {nullable: true, allOf: [{$ref: '#/components/schemas/DecidingFactor'}]}
        outcome: {nullable: true, allOf: [{$ref: '#/components/schemas/Outcome'}]}
        outcome_due: {type: string, format: date-time, nullable: true}
        learned: {$ref: '#/components/schemas/Learned'}
    DecidingFactor:
      type: object
      required: [by, value, threshold, ratio, otherwise]
      properties:
        by: {type: string, description: 'what the decision depended on, such as pressure or gain, or a kind of refusal'}
        value: {type: number, nullable: true}
        threshold: {type: number, nullable: true}
        unit: {type: string}
        ratio: {type: number, nullable: true, description: threshold / value}
        term: {type: string, description: the largest cost term}
        term_core_seconds: {type: number}
        otherwise: {type: string, description: what would have led to the opposite decision}
    Outcome:
      type: object
      required: [finding, text, predicted_core_seconds, measured_core_seconds]
      properties:
        finding: {type: string}
        text: {type: string}
        predicted_core_seconds: {type: number}
        measured_core_seconds: {type: number}
        help: {type: string, enum: ['yes', 'no', unknown], description: whether the migration achieved its purpose; older agents give none}
        help_text: {type: string, description: the evidence for that result}
    Learned:
      type: object
      required: [migrations, copy_factor, blackout_factor, links, recent_migrations, recent_failed]
      properties:
        migrations: {type: integer}
        copy_factor: {type: number, description: predicted copy times are multiplied by this}
        blackout_factor: {type: number}
        links: {type: array, items: {$ref: '#/components/schemas/LearnedLink'}}
        recent_migrations: {type: integer, description: in the last 24 hours}
        recent_failed: {type: integer, description: in the last 24 hours}
    LearnedLink:
      type: object
      required: [peer, mib_per_s, samples]
      properties:
        peer: {type: string}
        mib_per_s: {type: number}
        samples: {type: integer}
    MigrateRequest:
      type: object
      additionalProperties: false
      required: [to]
      properties:
        to: {type: string}
        with_disks: {type: boolean, description: also copy the local disks of the VM}
        delete_source: {type: boolean, description: delete the old images as soon as their copies are confirmed}
        offline: {type: boolean, description: permit the migration of a shut-off guest or a template}
        restart_containers: {type: boolean, description: permit the migration of a running container with a restart}
        allow_throttling: {type: boolean, description: let the hypervisor slow down a busy VM}
        max_downtime_ms: {type: number, description: 'how long a busy VM may be paused, from 1 to 600000'}
    VMRulesList:
      type: object
      required: [items]
      properties:
        items: {type: array, items: {$ref: '#/components/schemas/VMRules'}}
        next: {$ref: '#/components/schemas/Next'}
    Rule:
      type: object
      required: [kind, value]
      properties:
        kind: {type: string, description: 'mode, pin, disks, private-networks, affinity, anti-affinity, host or partner'}
        value: {type: string}
        level: {type: string, description: 'must or should; for a host also must-not or should-not'}
    VMRules:
      type: object
      required: [vm, name, rules]
      properties:
        vm: {type: string, description: UUID}
        name: {type: string}
        rules: {type: array, items: {$ref: '#/components/schemas/Rule'}}
        problem: {type: string, description: 'what is not understood; such a VM does not move'}
    CheckedRule:
      type: object
      required: [vm, vm_name, host, rule, state]
      properties:
        vm: {type: string, description: UUID}
        vm_name: {type: string}
        host: {type: string}
        rule: {allOf: [{$ref: '#/components/schemas/Rule'}], nullable: true, description: null if it is not understood}
        state: {type: string, description: 'holds, broken, unmatched or not-understood'}
        note: {type: string, description: why it does not hold}
    RuleReport:
      type: object
      required: [rules, silent]
      properties:
        rules: {type: array, items: {$ref: '#/components/schemas/CheckedRule'}}
        silent: {type: array, items: {type: string}, description: 'the hosts whose rules are missing, each with the reason'}
    RuleChange:
      type: object
      additionalProperties: false
      properties:
        clear: {type: boolean, description: 'first remove all rules, also those that are not understood'}
        remove: {type: array, items: {$ref: '#/components/schemas/Rule'}, description: an empty value stands for all rules of the kind}
        add: {type: array, items: {$ref: '#/components/schemas/Rule'}}
    Destinations:
      type: object
      required: [vm, name, obstacles, hosts]
      properties:
        vm: {type: string, description: UUID}
        name: {type: string}
        obstacles: {type: array, items: {$ref: '#/components/schemas/Obstacle'}, description: What keeps the VM on its host}
        hosts: {type: array, items: {$ref: '#/components/schemas/Destination'}}
        method: {type: string, description: 'offline or restart; absent for a live migration'}
    Destination:
      type: object
      required: [host, accepts, obstacles]
      properties:
        host: {type: string}
        accepts: {type: boolean}
        obstacles: {type: array, items: {$ref: '#/components/schemas/Obstacle'}}
    Obstacle:
      type: object
      required: [kind, text]
      properties:
        kind: {type: string}
        text: {type: string}
        fix: {type: string, description: What to do about it}
    MigrateReply:
      type: object
      required: [vm, attempt, to, predicted_bytes, predicted_copy_s]
      properties:
        vm: {type: string}
        attempt: {type: integer}
        to: {type: string}
        method: {type: string, description: 'offline or restart; absent for a live migration'}
        predicted_bytes: {type: integer, description: memory and disks that the copy sends}
        predicted_copy_s: {type: number, nullable: true}
    IncomingRequest:
      type: object
      additionalProperties: false
      required: [vm, name, attempt, lease, from, to]
      properties:
        vm: {type: string, description: UUID}
        name: {type: string}
        attempt: {type: integer}
        lease: {type: string, description: 'empty in a manual migration'}
        from: {type: string}
        to: {type: string}
    IncomingReply:
      type: object
      required: [allow]
      properties:
        allow: {type: boolean}
        reason: {type: string}
    Orphan:
      type: object
      required: [vm, name, role, peer, attempt, state, local_state, waits_s, advice]
      properties:
        vm: {type: string}
        name: {type: string}
        role: {type: string, enum: [source, destination, unknown]}
        peer: {type: string}
        attempt: {type: integer}
        state: {type: string, description: of the migration}
        local_state: {type: string, description: 'of the VM on this host, as libvirt shows it'}
        waits_s: {type: number}
        advice: {type: string}
    OverrideRequest:
      type: object
      additionalProperties: false
      required: [action, by, evidence]
      properties:
        action: {type: string, enum: [resume, destroy, close]}
        by: {type: string}
        evidence: {type: string}
    OverrideReply:
      type: object
      required: [vm, action]
      properties:
        vm: {type: string}
        action: {type: string}
    Problem:
      type: object
      required: [title, status, detail]
      properties:
        title: {type: string, description: the text of the status}
        status: {type: integer}
        detail: {type: string, description: 'what was wrong, and what to do'}
    HypervisorStatus:
      type: object
      required: [driver, uri, connected]
      properties:
        driver: {type: string}
        uri: {type: string}
        connected: {type: boolean}
        error: {type: string}
    SamplerStatus:
      type: object
      required: [tier, failed_tiers, interval_s, sample_us, samples, taps, taps_us]
      properties:
        tier: {type: string}
        failed_tiers: {type: array, items: {type: string}, description: 'better ways to read the counters that this kernel has and that fail, with the reason'}
        interval_s: {type: number}
        sample_us: {type: number, description: CPU time of one sample of all VMs}
        samples: {type: integer}
        taps: {type: string, description: 'how the taps are read: netlink; empty if they are not'}
        taps_us: {type: number, description: CPU time of one reading of all taps}
    MeshStatus:
      type: object
      required: [members, alive, stable, health_score, refused, digests_sent, digests_delayed, budget_per_s, digest_interval_s, dropped_events, queue_depth]
      properties:
        members: {type: integer}
        alive: {type: integer}
        asleep: {type: integer}
        stable: {type: boolean}
        why: {type: string}
        health_score: {type: integer}
        refused: {type: object, additionalProperties: {type: integer}}
        digests_sent: {type: integer}
        digests_delayed: {type: integer}
        budget_per_s: {type: number}
        digest_interval_s: {type: number}
        dropped_events: {type: integer}
        queue_depth: {type: integer}
        in_maintenance: {type: integer}
    Health:
      type: object
      required: [problems]
      properties:
        checked_at: {type: string, format: date-time, description: absent until the first check}
        problems: {type: array, items: {$ref: '#/components/schemas/HealthProblem'}}
        unchecked: {type: array, items: {type: string}, description: hosts that do not answer or run an earlier release}
        silences: {type: array, items: {$ref: '#/components/schemas/Silence'}}
    HealthProblem:
      type: object
      description: 'code, host_id and subject identify it'
      required: [code, severity, since, text, remedy]
      properties:
        code: {type: string, description: see the troubleshooting guide}
        severity: {type: string, enum: [info, warning, critical]}
        host: {type: string, description: absent for a problem of the whole cluster}
        host_id: {type: string}
        subject: {type: string}
        since: {type: string, format: date-time}
        text: {type: string}
        remedy: {type: string}
        disables_host: {type: boolean, description: the host cannot work in the cluster until the problem is fixed}
        clear_since: {type: string, format: date-time, description: 'it is no longer found, and is only listed in case it returns'}
        silence: {$ref: '#/components/schemas/Silence'}
    Silence:
      type: object
      description: 'code, host and subject identify it; adding one also requires reason and until'
      required: [code]
      properties:
        code: {type: string}
        host: {type: string, description: 'a name or an ID; absent for all hosts'}
        subject: {type: string, description: absent for all subjects}
        reason: {type: string}
        until: {type: string, format: date-time}
    HistoryStatus:
      type: object
      required: [bytes, samples, bytes_per_sample, corrupt]
      properties:
        bytes: {type: integer}
        samples: {type: integer}
        bytes_per_sample: {type: number}
        corrupt: {type: integer}
        error: {type: string}
        influxdb: {$ref: '#/components/schemas/InfluxDBStatus'}
    InfluxDBStatus:
      type: object
      description: points of the history that were written to InfluxDB, are queued, or were lost
      required: [written, waiting, lost]
      properties:
        written: {type: integer}
        waiting: {type: integer}
        lost: {type: integer}
        error: {type: string}
    SelfStatus:
      type: object
      required: [cpu_percent, cpu_seconds, rss_mib, goroutines, far_forecasts, far_cpu_percent]
      properties:
        cpu_percent: {type: number}
        cpu_seconds: {type: number}
        rss_mib: {type: number}
        goroutines: {type: integer}
        far_forecasts: {type: integer, description: VMs whose next day is forecast}
        far_cpu_percent: {type: number, description: what these forecasts take of one CPU}
    Host:
      type: object
      required: [id, name, cpu_cores, memory_mib, memory_free_mib, demand_cores, wait_cores, wait_core_seconds, vms, high_cores, low_cores, draining, psi_cpu_some_avg10_percent, contention_probability, contention_in_s, forecast, assumed, crowded_cpus, leases, incoming, outgoing]
      properties:
        id: {type: string}
        name: {type: string}
        cpu_cores: {type: number}
        memory_mib: {type: number}
        memory_free_mib: {type: number}
        memory_use: {$ref: '#/components/schemas/MemoryUse'}
        demand_cores: {type: number}
        wait_cores: {type: number}
        wait_core_seconds: {type: number}
        vms: {type: integer}
        high_cores: {type: number}
        low_cores: {type: number}
        draining: {type: boolean}
        psi_cpu_some_avg10_percent: {type: number}
        contention_probability: {type: number}
        contention_in_s: {type: number, nullable: true}
        contention_resource: {type: string, description: 'what runs short: cpu, memory, disk or network'}
        frozen: {type: array, items: {type: string}, description: why the host plans nothing now}
        takes_no_vms: {type: string, description: why it has withdrawn its slots}
        avoided: {type: string, description: why it takes no VMs for load balancing or packing}
        forecast: {$ref: '#/components/schemas/Forecast'}
        assumed: {type: array, items: {type: string}}
        crowded_cpus: {type: array, items: {type: string}}
        leases: {type: integer}
        incoming: {type: integer}
        outgoing: {type: integer}
        resources: {type: array, items: {$ref: '#/components/schemas/ResourcePool'}, description: 'resources has the bottleneck of each resource before its other pools'}
    Forecast:
      type: object
      required: [unit, ready, method, step_s, levels, steps, peak, skill, coverage_q95, observed, missing, members]
      properties:
        unit: {type: string}
        ready: {type: boolean}
        why: {type: string}
        method: {type: string}
        step_s: {type: number}
        levels: {type: array, items: {type: number}}
        steps: {type: array, items: {type: array, items: {type: number}}}
        peak: {type: array, items: {type: number}}
        skill: {type: number, nullable: true}
        coverage_q95: {type: number, nullable: true}
        observed: {type: integer}
        missing: {type: integer}
        members: {type: array, items: {$ref: '#/components/schemas/ForecasterMember'}}
    Considered:
      type: object
      required: [chosen, reason, gain_core_seconds, cost_core_seconds, terms]
      properties:
        vm: {type: string}
        host: {type: string}
        chosen: {type: boolean}
        kind: {type: string}
        reason: {type: string}
        gain_core_seconds: {type: number, nullable: true}
        cost_core_seconds: {type: number, nullable: true}
        terms: {type: array, items: {$ref: '#/components/schemas/CostTerm'}}
    ForecasterMember:
      type: object
      required: [name, pinball_loss, weight, off]
      properties:
        name: {type: string}
        pinball_loss: {type: number, nullable: true}
        weight: {type: number, description: share in the forecast}
        off: {type: boolean}
        why: {type: string}
    CostTerm:
      type: object
      required: [name, core_seconds]
      properties:
        name: {type: string}
        core_seconds: {type: number}
        detail: {type: string}

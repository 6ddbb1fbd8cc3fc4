# Docker cannot see the clone of Weir that go.mod names, so copy the dependencies into this module first:
#
#   GOWORK=off go mod vendor
#   docker build -t starter .
FROM golang:1.27 AS build
WORKDIR /src
COPY . .
# timetzdata embeds the time zones, which the image does not have.
RUN mkdir -p image/state && CGO_ENABLED=0 GOWORK=off go build -mod=vendor -trimpath -tags timetzdata -o image/job .

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /src/image/job /job
COPY --from=build --chown=65532:65532 /src/image/state /state
USER 65532:65532
# Raise WEIR_WORKERS if the job has lag while cores are idle. Set WEIR_BROKERS when you run the image.
ENV WEIR_STATE_DIR=/state WEIR_HTTP=:8080 WEIR_WORKERS=1
ENTRYPOINT ["/job"]
